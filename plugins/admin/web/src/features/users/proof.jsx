// Changes for which a session is not enough: the user proves again who they are.
import { useEffect, useState } from 'preact/hooks';
import { get, request } from '../../api/client.js';
import { passkeySession, passkeysWork } from '../../api/passkeys.js';
import { basic, nameOf, session } from '../../api/session.js';
import { users as text } from '../../text.js';
import { Check, Field } from '../../ui/field.jsx';
import { Code } from '../login/index.jsx';

/**
 * Returns the fields that ask for the proof, and prove(use), which calls use with an Authorization
 * header that stands for the password. A session from the link of `quinto admin` needs no proof at first.
 */
export function useProof() {
  const [has, setHas] = useState({});
  const [password, setPassword] = useState('');
  const [code, setCode] = useState('');
  const [byPasskey, setByPasskey] = useState(false);
  const [kept] = useState({}); // a code works once, so a second try needs the session of the first
  useEffect(() => {
    Promise.all([get('/totp'), get('/sessions'), passkeysWork() && get('/passkeys')]).then(
      ([totp, sessions, passkeys]) =>
        setHas({
          code: totp.json.data.enabled,
          sudo: sessions.json.data.some(({ current, sudo }) => current && sudo),
          passkey: passkeys && passkeys.json.data.length > 0,
        }),
      () => {}, // the server says what is missing
    );
  }, []);

  async function header() {
    if (has.sudo) return session.value.authorization;
    if (byPasskey) return passkeySession({ sudo: true });
    const authorization = basic(nameOf(session.value.user), password);
    if (!has.code) return authorization;
    const body = { data: { code, sudo: true } };
    kept.header ??= `Bearer ${(await request('POST', '/sessions', { authorization, once: true, body })).json.data.token}`;
    return kept.header;
  }
  const prove = (use) =>
    header()
      .then(use)
      .catch((problem) => {
        if (problem.status === 401) kept.header = null;
        throw problem.status === 401 && !problem.details && !byPasskey ? new Error(text.wrongCurrent) : problem;
      });

  const fields = !has.sudo && (
    <>
      {!byPasskey && (
        <Field label={text.current}>
          {(props) => (
            <input
              {...props}
              class="input"
              type="password"
              value={password}
              onInput={(event) => setPassword(event.target.value)}
              autocomplete="current-password"
              required
              autofocus
            />
          )}
        </Field>
      )}
      {!byPasskey && has.code && <Code value={code} onInput={(event) => setCode(event.target.value)} />}
      {has.passkey && (
        <Check label={text.byPasskey} checked={byPasskey} onChange={(event) => setByPasskey(event.target.checked)} />
      )}
    </>
  );
  return { fields, prove };
}
