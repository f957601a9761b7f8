import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { base, get } from '../../api/client.js';
import { passkeySession, passkeysWork } from '../../api/passkeys.js';
import { can, greet, hello } from '../../api/service.js';
import { basic, ended, linkStart, signIn } from '../../api/session.js';
import { openSession } from '../../api/tokens.js';
import { common, login as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Field } from '../../ui/field.jsx';
import { Logo } from '../../ui/logo.jsx';
import { go, route } from '../../ui/router.js';
import { Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';

const back = 'quinto.back';

/**
 * Opens a session with these credentials, or with a passkey if there are none. It throws an error with the
 * text wrong if they are. If they are not enough, details.needs of the error says what is missing.
 */
export async function enter(credentials, { account, code, wrong = text.wrong } = {}) {
  const opening = credentials ? openSession(credentials, code) : passkeySession({ short: true });
  const authorization = await opening.catch((problem) => {
    throw problem.status === 401 && !problem.details?.needs ? new Error(wrong) : problem;
  });
  const { user } = await greet(authorization);
  if (!user) throw new Error(wrong);
  const { principals, bucket, administrator } = user;
  signIn({ authorization, user: user.id, principals, bucket, administrator, account });
  if (account && can('accounts')) tellNew(account).catch(() => {}); // not every user can read the own account
}

addEventListener('hashchange', () => location.hash.startsWith(linkStart) && location.reload());

const justNow = 10_000; // ms

/** Some servers create an account for each new name. Tell users, because they may have mistyped their own. */
async function tellNew(account) {
  const { json, date } = await get(`/accounts/${encodeURIComponent(account)}`);
  if (date - json.data.last_modified < justNow) say(text.madeAccount(account));
}

/** The login. The page behind it is hidden and keeps its state. */
export function Login() {
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const [needs, setNeeds] = useState(null);
  const run = async (credentials, options) => {
    setBusy(true);
    setError('');
    try {
      await enter(credentials, options);
    } catch (problem) {
      const what = problem.details?.needs;
      if (what || !options?.code) setNeeds(what && { what, account: options?.account });
      if (!what || options?.code || !credentials) setError(problem.message);
      setBusy(false);
    }
  };
  useLayoutEffect(() => {
    const answer = returned();
    const token = linked();
    greet('')
      .then(async () => {
        if (answer) run(await bearer(answer));
        else if (token) run(`Bearer ${token}`, { wrong: text.oldLink });
      })
      .catch((problem) => setError(problem.message));
  }, []);

  const capabilities = hello.value?.capabilities ?? {};
  const providers = capabilities.openid?.providers ?? [];
  return (
    <main class="login">
      <div class="card">
        <Logo />
        <h1>{text.title(document.documentElement.dataset.title || common.product)}</h1>
        <p class="dim">{text[ended.value] ?? text.about}</p>
        {!hello.value && !error && <Loading rows={3} />}
        {(capabilities.accounts || capabilities.basicauth) && (
          <Password run={run} busy={busy} any={!capabilities.accounts} needs={needs} forget={() => setNeeds(null)} />
        )}
        {needs?.what === 'second-factor' && (
          <div class="first" role="alert">
            <p>{text.needsFactor}</p>
            <Line label={text.needsFactor}>{text.factorCommand(needs.account)}</Line>
          </div>
        )}
        {error && (
          <p class="bad" role="alert">
            {error}
          </p>
        )}
        {hello.value && !capabilities.accounts && !capabilities.basicauth && !providers.length && (
          <p class="dim">{text.none}</p>
        )}
        {(providers.length > 0 || passkeysWork()) && (
          <p class="or">
            <span>{text.or}</span>
          </p>
        )}
        {passkeysWork() && <Button onClick={() => run(null, { wrong: text.wrongPasskey })}>{text.passkey}</Button>}
        {providers.map((provider) => (
          <Button key={provider.name} onClick={() => leave(provider)}>
            {text.with(provider.name)}
          </Button>
        ))}
        {capabilities.accounts && document.documentElement.dataset.first && (
          <div class="first">
            <p class="dim">{text.first}</p>
            <Line label={text.first}>{text.command}</Line>
          </div>
        )}
        {!isSecureContext && <p class="warn">{text.plain}</p>}
      </div>
    </main>
  );
}

/** The field for a one-time code. */
export function Code({ help = text.codeHelp, ...input }) {
  const ref = useRef();
  useLayoutEffect(() => void (input.autofocus && ref.current.focus()), []);
  return (
    <Field label={text.code} help={help}>
      {(props) => (
        <input {...props} {...input} ref={ref} class="input" autocomplete="one-time-code" spellcheck={false} required />
      )}
    </Field>
  );
}

function Password({ run, busy, any, needs, forget }) {
  const submit = (event) => {
    event.preventDefault();
    const data = new FormData(event.target);
    const account = data.get('name');
    run(basic(account, data.get('password')), { account, code: data.get('code') ?? undefined });
  };
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.name}>
        {(props) => (
          <input
            {...props}
            class="input"
            name="name"
            onInput={forget}
            autocomplete="username"
            autocapitalize="none"
            spellcheck={false}
            required
            autofocus
          />
        )}
      </Field>
      <Field label={text.password} help={any ? text.anyPair : undefined}>
        {(props) => (
          <input {...props} class="input" name="password" type="password" autocomplete="current-password" required />
        )}
      </Field>
      {needs?.what === 'code' && <Code name="code" autofocus />}
      <Button type="submit" kind="main" disabled={busy}>
        {busy ? text.busy : text.submit}
      </Button>
    </form>
  );
}

/** Goes to the provider, which returns to #/login/NAME/ANSWER. */
function leave(provider) {
  sessionStorage.setItem(back, location.hash);
  const callback = `${location.origin}${location.pathname}#/login/${encodeURIComponent(provider.name)}/`;
  const query = new URLSearchParams({ callback, scope: 'openid email' });
  location.assign(`${base}${provider.auth_path}?${query}`);
}

/** Returns the provider's answer if the browser has just come back from it. */
function returned() {
  const { path } = route.value;
  if (path[0] !== 'login') return null;
  const answer = location.hash.split('/').slice(3).join('/');
  go(sessionStorage.getItem(back) || '#/', { replace: true });
  return { provider: path[1], answer };
}

/** Returns the token of a link that signs in, and removes it from the address. */
function linked() {
  if (!location.hash.startsWith(linkStart)) return null;
  const [token, ...then] = location.hash.slice(linkStart.length).split('/');
  go(`#/${then.join('/')}`, { replace: true });
  return token;
}

/** Returns the Authorization header for the provider's answer. */
async function bearer({ provider, answer }) {
  if (answer.startsWith('error=')) {
    const query = new URLSearchParams(answer);
    throw new Error(text.refused(query.get('error_description') || query.get('error')));
  }
  const tokens = JSON.parse(atob(decodeURIComponent(answer)));
  const known = hello.value.capabilities.openid?.providers.find(({ name }) => name === provider);
  const [access, id] = [tokens.access_token, tokens.id_token].map((token) => `${known?.header_type ?? 'Bearer'} ${token}`);
  // If the audience is the client itself, the server may only take the ID token.
  const either = tokens.id_token && known?.audience && known.audience === known.client_id;
  return either && !(await greet(access)).user ? id : access;
}
