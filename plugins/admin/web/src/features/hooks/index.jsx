// The section Hooks: the event listeners of the server, and one of them.
import { can } from '../../api/service.js';
import { hooks as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Head } from '../../ui/head.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { go, href, route } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Adding } from './adding.jsx';
import { List } from './list.jsx';
import { One } from './one.jsx';
import { failure, hooks, look } from './state.js';

const address = href(['hooks']);

export function Hooks() {
  const [, name] = route.value.path;
  useRepeated(look);
  return (
    <main class="content" id="main" tabindex="-1">
      {name ? <One key={name} name={name} /> : <All />}
    </main>
  );
}

function All() {
  const adding = route.value.query.has('add');
  const error = failure.value;
  const all = hooks.value?.all;
  const add = hooks.value?.operator && (
    <Button icon="plus" kind="main" href={href(['hooks'], { add: 'yes' })}>
      {text.add}
    </Button>
  );
  return (
    <>
      <Head title={text.title}>{all?.length > 0 && add}</Head>
      <div class="page hooks">
        {!all && !error && <Loading />}
        {!all && error && (error.status === 403 ? <Denied /> : <Failure error={error} retry={look} />)}
        {all && error && <p class="notice bad">{text.trouble(error.message)}</p>}
        {all && can('gatekeeper') && <p class="notice">{text.gatekeeper}</p>}
        {all?.length === 0 && (
          <Empty icon="hooks" title={can('gatekeeper') ? text.noOther : text.none}>
            <p>{text.noneText}</p>
            {add}
          </Empty>
        )}
        {all?.length > 0 && <List />}
      </div>
      {adding && <Adding metadata={can('webhooks')} onClose={() => go(address, { replace: true })} />}
    </>
  );
}

function Denied() {
  return (
    <Empty icon="lock" title={text.title}>
      <p>{text.denied}</p>
      <Line label={text.title}>quinto.hooks_principals = account:NAME</Line>
    </Empty>
  );
}
