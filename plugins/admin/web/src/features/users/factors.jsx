// The user's second factors: one-time codes and passkeys.
import { useEffect, useState } from 'preact/hooks';
import { get, request } from '../../api/client.js';
import { addPasskey, passkeysWork } from '../../api/passkeys.js';
import { can } from '../../api/service.js';
import { session } from '../../api/session.js';
import { factors as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { ask, Dialog } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { Failure, Loading } from '../../ui/states.jsx';
import { Ago } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';
import { Code } from '../login/index.jsx';
import { FormDialog } from './password.jsx';
import { useProof } from './proof.jsx';

export function Factors() {
  const [has, setHas] = useState(null);
  const [failure, setFailure] = useState(null);
  const [dialog, setDialog] = useState(null);
  const load = () =>
    Promise.all([get('/totp'), can('passkeys') && get('/passkeys')]).then(
      ([totp, passkeys]) => setHas({ totp: totp.json.data, passkeys: passkeys.json?.data ?? [] }),
      setFailure,
    );
  useEffect(() => {
    load();
  }, []);
  if (!session.value?.user.startsWith('account:')) return <p class="page dim">{text.noAccount}</p>;
  if (failure) return <Failure error={failure} retry={() => (setFailure(null), load())} />;
  if (!has) return <Loading />;

  // A step can open the next one, which the end of the step must not close.
  const open = (Step, props) => {
    const onClose = () => (setDialog((now) => (now === step ? null : now)), load());
    const step = <Step {...props} open={open} onClose={onClose} />;
    setDialog(step);
  };
  const remove = async ({ id, name }) => {
    const question = { title: text.removePasskey(name), text: text.removeText, action: text.remove, danger: true };
    if (!(await ask(question))) return;
    await request('DELETE', `/passkeys/${id}`).catch((error) => say(error.message, { bad: true }));
    load();
  };
  return (
    <div class="page person">
      <section>
        <h2>{text.codes}</h2>
        <p class="dim">{has.totp.enabled ? text.on(has.totp.recovery_codes_left) : text.off}</p>
        {has.totp.enabled ? (
          <div class="row">
            <Button onClick={() => open(Renew)}>{text.renew}</Button>
            <Button kind="danger" onClick={() => open(TurnOff)}>
              {text.turnOff}
            </Button>
          </div>
        ) : (
          <Button onClick={() => open(Begin)}>{text.setUp}</Button>
        )}
      </section>
      <section>
        <h2>{text.passkeys}</h2>
        <p class="dim">{passkeysWork() ? text.aboutPasskeys : can('passkeys') ? text.noBrowser : text.noPasskeys}</p>
        {has.passkeys.map((one) => (
          <div class="row" key={one.id}>
            <bdi>{one.name}</bdi>
            <span class="dim">
              {one.used ? text.used : text.added} <Ago ms={one.used || one.created} />
            </span>
            <Button kind="small" aria-label={text.removePasskey(one.name)} onClick={() => remove(one)}>
              {text.remove}
            </Button>
          </div>
        ))}
        {passkeysWork() && <Button onClick={() => open(NewPasskey)}>{text.add}</Button>}
      </section>
      {dialog}
    </div>
  );
}

/** A dialog that asks for the proof, and calls use with its header. */
function Proven({ use, children, ...dialog }) {
  const { fields, prove } = useProof();
  return (
    <FormDialog action={text.next} {...dialog} save={() => prove(use)}>
      {children}
      {fields}
    </FormDialog>
  );
}

// These are sent once, because the answer to a repeated request has no secret.
const send = async (method, path, authorization, body) =>
  (await request(method, `/totp${path}`, { authorization, body, once: true })).json.data;

function Begin({ open, onClose }) {
  const use = async (by) => open(Scan, await send('POST', '', by));
  return <Proven title={text.setUp} use={use} onClose={onClose} />;
}

function Scan({ secret, qr_code, open, onClose }) {
  const [code, setCode] = useState('');
  const save = async () => open(Recovery, await send('POST', '/confirm', undefined, { data: { secret, code } }));
  return (
    <FormDialog title={text.setUp} action={text.turnOn} save={save} onClose={onClose}>
      <p>{text.scan}</p>
      <img class="qr" src={qr_code} alt={text.qr} />
      <Line label={text.secret}>{secret}</Line>
      <Code help={text.shown} value={code} onInput={(event) => setCode(event.target.value)} />
    </FormDialog>
  );
}

function Recovery({ recovery_codes, onClose }) {
  return (
    <Dialog title={text.recovery} onClose={onClose}>
      <p>{text.keep}</p>
      <div class="recovery">
        <Line label={text.recovery}>{recovery_codes?.join('\n') ?? text.lost}</Line>
      </div>
      <footer>
        <Button kind="main" onClick={onClose}>
          {text.kept}
        </Button>
      </footer>
    </Dialog>
  );
}

function Renew({ open, onClose }) {
  const use = async (by) => open(Recovery, await send('POST', '/recovery-codes', by));
  return <Proven title={text.renew} use={use} onClose={onClose} />;
}

function TurnOff({ onClose }) {
  return (
    <Proven title={text.turnOff} action={text.remove} kind="danger" use={(by) => send('DELETE', '', by)} onClose={onClose}>
      <p>{text.offText}</p>
    </Proven>
  );
}

function NewPasskey({ onClose }) {
  const [name, setName] = useState('');
  return (
    <Proven title={text.add} use={(by) => addPasskey(by, name)} onClose={onClose}>
      <Field label={text.name} help={text.nameHelp}>
        {(props) => (
          <input {...props} class="input" value={name} onInput={(event) => setName(event.target.value)} maxlength={100} required />
        )}
      </Field>
    </Proven>
  );
}
