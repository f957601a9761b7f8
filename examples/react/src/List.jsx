import { useCollection } from "quinto/react";
import { Add } from "./Form.jsx";
import { asText, Status, Unsent } from "./Status.jsx";

export function List({ path, name }) {
  const list = useCollection(path);
  const { records, state, create, update, remove } = list;
  return (
    <section className="card">
      <div className="row"><h2>{name}</h2><Status list={list} /></div>
      {state === "refused"
        ? <p>This list is not shared with you.</p>
        : <Add label="New task" onAdd={(title) => create({ title, done: false })} />}
      {state === "storage-full" && <p role="alert">This device has no room for all tasks.</p>}
      <ul className="lines">
        {state !== "refused" && records.map(({ id, title, done }) => (
          <li key={id} className="row">
            <label>
              <input type="checkbox" checked={done} onChange={() => update(id, { done: !done })} />
              <span>{asText(title)}</span>
            </label>
            <button className="quiet" aria-label={`Delete ${asText(title)}`} onClick={() => remove(id)}>
              ×
            </button>
          </li>
        ))}
      </ul>
      <Unsent list={list} />
    </section>
  );
}
