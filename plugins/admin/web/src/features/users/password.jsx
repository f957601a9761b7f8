// Dialogs that create an account, give it another password, or delete it.
import { useState } from 'preact/hooks';
import { ifNew, request } from '../../api/client.js';
import { basic, session, signOut } from '../../api/session.js';
import { common, users as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { copy } from '../../ui/copy.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { say } from '../../ui/toast.jsx';
import { enter } from '../login/index.jsx';
import { useProof } from './proof.jsx';

/** Whether an account can have this name. */
const validName = (name) => /^[a-zA-Z0-9][+.@a-zA-Z0-9_-]*$/.test(name);

const letters = 'abcdefghjkmnpqrstuvwxyz23456789'; // without those that look alike

/** Returns a password of 20 random letters and digits: 99 bits. */
function randomPassword() {
  const fair = Math.floor(256 / letters.length) * letters.length;
  let password = '';
  while (password.length < 20) {
    const [byte] = crypto.getRandomValues(new Uint8Array(1));
    if (byte < fair) password += letters[byte % letters.length];
  }
  return password;
}

/** A dialog that stays open and shows the error if saving fails. */
export function FormDialog({ title, action, kind = 'main', save, onClose, children }) {
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const submit = async (event) => {
    event.preventDefault();
    setBusy(true);
    setError('');
    try {
      await save();
      onClose();
    } catch (problem) {
      setError(problem.message);
      setBusy(false);
    }
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form class="form" onSubmit={submit}>
        {children}
        {error && (
          <p class="bad" role="alert">
            {error}
          </p>
        )}
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind={kind} disabled={busy}>
            {action}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

/** A dialog with a password, which whoever reads it can pass on. */
function PasswordDialog({ save, children, ...dialog }) {
  const [password, setPassword] = useState(randomPassword);
  return (
    <FormDialog {...dialog} save={() => save(password)}>
      {children}
      <Field label={text.password} help={text.passwordHelp}>
        {(props) => (
          <div class="row">
            <input
              {...props}
              class="input mono"
              value={password}
              onInput={(event) => setPassword(event.target.value)}
              autocomplete="off"
              spellcheck={false}
              required
            />
            <Button icon="copy" only onClick={() => copy(password)}>
              {common.copy}
            </Button>
          </div>
        )}
      </Field>
    </FormDialog>
  );
}

const accountPath = (name) => `/accounts/${encodeURIComponent(name)}`;

export function NewAccount({ onClose, onMade }) {
  const [name, setName] = useState('');
  const wrong = name && !validName(name) ? text.wrongName : '';
  const save = async (password) => {
    if (!validName(name)) throw new Error(text.wrongName);
    try {
      await request('PUT', accountPath(name), { body: { data: { password } }, headers: ifNew });
    } catch (problem) {
      throw problem.status === 412 ? new Error(text.taken) : problem;
    }
    say(text.created(name));
    onMade();
  };
  return (
    <PasswordDialog title={text.new} action={text.create} save={save} onClose={onClose}>
      <Field label={text.name} error={wrong}>
        {(props) => (
          <input
            {...props}
            class="input"
            value={name}
            onInput={(event) => setName(event.target.value.trim())}
            autocomplete="off"
            autocapitalize="none"
            spellcheck={false}
            required
            autofocus
          />
        )}
      </Field>
    </PasswordDialog>
  );
}

/** Whether this is the account of the user who is signed in. */
export const isOwn = (name) => session.value?.user === `account:${name}`;

/** @param {{name: string, onClose: () => void}} props */
export function NewPassword({ name, onClose }) {
  const { fields, prove } = useProof();
  const save = async (password) => {
    const body = { data: { password } };
    if (isOwn(name)) {
      await prove((authorization) => request('PATCH', accountPath(name), { body, authorization }));
      // The new password ends all sessions of the account, also this one. A second factor takes the login.
      await enter(basic(name, password), { account: name }).catch(() => signOut('expired'));
    } else {
      await request('PATCH', accountPath(name), { body });
    }
    say(text.changedPassword(name));
  };
  return (
    <PasswordDialog title={text.newPassword} action={text.setPassword} save={save} onClose={onClose}>
      {isOwn(name) && fields}
    </PasswordDialog>
  );
}

/** @param {{name: string, onClose: () => void, onDeleted: () => void}} props */
export function DeleteOwn({ name, onClose, onDeleted }) {
  const { fields, prove } = useProof();
  const save = () => prove((authorization) => request('DELETE', accountPath(name), { authorization })).then(onDeleted);
  return (
    <FormDialog title={text.deleteTitle(name)} action={common.remove} kind="danger" save={save} onClose={onClose}>
      <p>{text.deleteText}</p>
      {fields}
    </FormDialog>
  );
}
