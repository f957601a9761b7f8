// The section API: sends any request, and shows the answer as it is.
import { useEffect, useState } from 'preact/hooks';
import { raw } from '../../api/client.js';
import { tokenLine } from '../../api/curl.js';
import { parse, stringify } from '../../api/json.js';
import { session } from '../../api/session.js';
import { apiConsole as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Field } from '../../ui/field.jsx';
import { Head } from '../../ui/head.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { go, route, withQuery } from '../../ui/router.js';
import { CopyAs } from './copyas.jsx';
import { last, remember } from './last.js';
import { apiPaths } from './paths.js';
import { readHeaders } from './typed.js';

const methods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];
const longest = 1_000_000; // characters of an answer that are shown

/** The body as JSON if it is JSON, so that copied requests show it well. */
function valueOf(body) {
  try {
    return body.trim() ? parse(body) : undefined;
  } catch {
    return body;
  }
}

export function Console() {
  const { query } = route.value;
  const [request, setRequest] = useState({
    method: methods.includes(query.get('method')) ? query.get('method') : 'GET',
    path: query.get('path') || '/',
    headers: '',
    body: '',
  });
  const [answer, setAnswer] = useState(null);
  const [busy, setBusy] = useState(false);
  const { method, body } = request;
  const path = request.path.startsWith('/') ? request.path : `/${request.path}`;
  const { headers, wrong } = readHeaders(request.headers);
  const writes = !['GET', 'HEAD', 'OPTIONS'].includes(method);

  const send = async () => {
    if (busy || wrong) return;
    setBusy(true);
    remember({ ...request, path, body: writes ? body : '' });
    go(withQuery({ method, path: last.value[0].path }), { replace: true });
    const all = { Accept: 'application/json', ...headers };
    if (writes && body && !Object.keys(all).some((name) => /^content-type$/i.test(name)))
      all['Content-Type'] = 'application/json';
    try {
      setAnswer(await raw(method, path, { headers: all, body: writes && body ? body : undefined }));
    } catch (error) {
      setAnswer({ error: error.message });
    }
    setBusy(false);
  };
  useKeys({ 'Ctrl Enter': send });
  const copied = { method, path, body: writes ? valueOf(body) : undefined };
  if (Object.keys(headers).length) copied.headers = headers;
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title} />
      <div class="page console">
        <p class="dim">{text.about}</p>
        <form
          class="form"
          onSubmit={(event) => {
            event.preventDefault();
            send();
          }}
        >
          <Inputs request={request} writes={writes} wrong={wrong} onChange={setRequest} />
          <div class="row">
            <Button type="submit" kind="main" disabled={busy || Boolean(wrong)}>
              {busy ? text.sending : text.send}
            </Button>
            <CopyAs request={copied} kind="" />
          </div>
        </form>
        {answer && <Answer {...answer} />}
        <Last onChoose={setRequest} />
        <details>
          <summary>{text.token}</summary>
          <p class="dim">{text.tokenHelp}</p>
          <Line label={text.token}>{tokenLine(session.value?.account)}</Line>
        </details>
      </div>
    </main>
  );
}

function Inputs({ request, writes, wrong, onChange }) {
  const [paths, setPaths] = useState([]);
  useEffect(() => {
    apiPaths().then(setPaths, () => {}); // without them there is no completion
  }, []);
  const set = (name) => (event) => onChange({ ...request, [name]: event.currentTarget.value });
  const area = { class: 'input auto mono', rows: 2, spellcheck: false, autocomplete: 'off' };
  return (
    <>
      <div class="what">
        <Field label={text.method}>
          {(props) => (
            <select {...props} class="input" value={request.method} onChange={set('method')}>
              {methods.map((method) => (
                <option key={method}>{method}</option>
              ))}
            </select>
          )}
        </Field>
        <Field label={text.path} help={text.pathHelp}>
          {(props) => (
            <input
              {...props}
              class="input mono"
              list="api-paths"
              value={request.path}
              onInput={set('path')}
              autocomplete="off"
              spellcheck={false}
              required
            />
          )}
        </Field>
        <datalist id="api-paths">
          {paths.map((path) => (
            <option key={path} value={path} />
          ))}
        </datalist>
      </div>
      <Field label={text.headers} help={text.headersHelp} error={wrong && text.badHeader(wrong)}>
        {(props) => <textarea {...props} {...area} value={request.headers} onInput={set('headers')} />}
      </Field>
      {writes && (
        <Field label={text.body}>
          {(props) => <textarea {...props} {...area} rows={6} value={request.body} onInput={set('body')} />}
        </Field>
      )}
    </>
  );
}

/** Returns JSON with line breaks, and any other text as it is. */
function pretty(body) {
  try {
    return stringify(parse(body), 2);
  } catch {
    return body;
  }
}

function Answer({ error, status, headers, text: body, took }) {
  if (error) {
    return (
      <p class="bad" role="alert">
        {error}
      </p>
    );
  }
  const shown = body.length > longest ? body.slice(0, longest) : pretty(body);
  return (
    <section class="answer">
      <h2 role="status">
        <span class={status < 400 ? 'good' : 'bad'}>{status}</span> <span class="dim">{text.took(took)}</span>
      </h2>
      <details>
        <summary>{text.answerHeaders(headers.length)}</summary>
        <pre tabindex="0" aria-label={text.answerHeaders(headers.length)}>
          {headers.map(([name, value]) => `${name}: ${value}`).join('\n')}
        </pre>
      </details>
      {body.length > longest && <p class="dim">{text.cut}</p>}
      {body ? (
        <pre tabindex="0" aria-label={text.answer}>
          {shown}
        </pre>
      ) : (
        <p class="dim">{text.empty}</p>
      )}
    </section>
  );
}

function Last({ onChoose }) {
  if (!last.value.length) return null;
  return (
    <details class="last">
      <summary>{text.last}</summary>
      <ul>
        {last.value.map((one) => (
          <li key={JSON.stringify(one)}>
            <button type="button" class="link mono" onClick={() => onChoose(one)}>
              {one.method} {one.path}
            </button>
          </li>
        ))}
      </ul>
      <p class="dim">{text.private}</p>
      <Button kind="small" onClick={() => (last.value = [])}>
        {text.clear}
      </Button>
    </details>
  );
}
