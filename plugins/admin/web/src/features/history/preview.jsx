// Shows what bringing things back will do, before anything is written.
import { Differences } from '../../objects/edit/differences.jsx';
import { bulk, undoing as text } from '../../text.js';
import { permissionsOf } from './plan.js';

const shown = 5;

/** @param {{plans: import('./plan.js').Plan[]}} props */
export function First({ plans }) {
  const first = plans.filter(({ write }) => write).slice(0, shown);
  return (
    <>
      {first.length > 0 && <h3>{bulk.first}</h3>}
      {first.map(({ write, id, from, to }) => (
        <section key={write.path} aria-label={id}>
          <code>{id}</code>
          {!from && <p class="dim">{text.comesBack}</p>}
          {!to && <p class="dim">{text.goesAway}</p>}
          {from && to && (
            <Differences
              from={from.data}
              to={to.data}
              fromAccess={from.access && permissionsOf(from.access)}
              toAccess={to.access && permissionsOf(to.access)}
            />
          )}
        </section>
      ))}
    </>
  );
}
