import { useCollection } from "quinto/react";
import { useCallback } from "react";
import { Add, Form } from "./Form.jsx";
import { Issue, statuses } from "./Issue.jsx";
import { q, useLoaded } from "./quinto.js";
import { Status, Unsent } from "./Status.jsx";
import { invite, loadPeople, removePerson } from "./team.js";

export function Tracker({ team }) {
  const issues = useCollection(`${team}/issues`);
  const comments = useCollection(`${team}/comments`);
  const votes = useCollection(`${team}/votes`);
  const profiles = useCollection(`${team}/profiles`);
  const products = useCollection(`${team}/products`);
  const orders = useCollection(`${team}/orders`);
  const lists = [issues, comments, votes, profiles, products, orders];
  const [people, reload] = useLoaded(useCallback(() => loadPeople(team), [team]));
  // After a start without a network the role is unknown. The server decides later.
  const manages =
    people?.some(({ id, role }) => id === q.user.id && role === "managers") ?? issues.state === "offline";
  // The server sets the author, so a record has none until it has been sent.
  const nameOf = (author = q.user.id) => {
    const account = author.replace("account:", "");
    return profiles.records.find(({ id }) => id === account)?.name ?? account;
  };
  return (
    <>
      <Status list={{ state: issues.state, pending: lists.reduce((sum, { pending }) => sum + pending, 0) }} />
      {lists.map((list, i) => <Unsent key={i} list={list} />)}
      {issues.state === "storage-full" && <p role="alert">This device has no room for all issues.</p>}
      {issues.state === "refused" ? <p>You are not a member of this team.</p> : (
        <>
          <Add label="New issue" onAdd={(title) => issues.create({ title, status: "open" })} />
          <div className="columns">
            {statuses.map((status) => (
              <section key={status} className="stack" aria-label={status}>
                <h2>{status}</h2>
                {issues.records.filter((issue) => issue.status === status).map((issue) => (
                  <Issue key={issue.id} {...{ issue, issues, comments, votes, manages, nameOf }} />
                ))}
              </section>
            ))}
          </div>
          <Shop {...{ products, orders, manages, nameOf }} />
          {people && <People {...{ team, people, profiles, manages, nameOf }} onChange={reload} />}
        </>
      )}
    </>
  );
}

/** An order is a plain record. The server sets its price, and takes it from the stock. */
function Shop({ products, orders, manages, nameOf }) {
  return (
    <section className="card">
      <h2>Shop</h2>
      {products.records.map(({ id, title, price, stock }) => (
        <div key={id} className="row">
          <span className="grow">{title} for {price} €, {stock} left</span>
          <button onClick={() => orders.create({ product: id, count: 1 })}>Buy {title}</button>
          {manages && <button className="quiet" onClick={() => products.add(id, { stock: 5 })}>Add five</button>}
        </div>
      ))}
      <ul className="lines">
        {orders.records.map(({ id, product, count, author, pending }) => (
          <li key={id}>{count} {product} for {nameOf(author)} {pending && <small>not confirmed</small>}</li>
        ))}
      </ul>
    </section>
  );
}

function People({ team, people, profiles, manages, nameOf, onChange }) {
  const me = q.user.name;
  const rename = (name) =>
    profiles.records.some(({ id }) => id === me) ? profiles.update(me, { name }) : profiles.create({ name }, me);
  return (
    <section className="card">
      <h2>People</h2>
      <p className="muted">Members edit each other's issues. Only managers change their status.</p>
      <ul className="lines">
        {people.map((person) => (
          <li key={person.role + person.id} className="row">
            <span className="grow">{nameOf(person.id)} <small>{person.role.slice(0, -1)}</small></span>
            {manages && person.id !== q.user.id && (
              <Form action={() => removePerson(team, person).then(onChange)}>
                <button className="quiet" aria-label={`Remove ${nameOf(person.id)}`}>Remove</button>
              </Form>
            )}
          </li>
        ))}
      </ul>
      <Add label="Your name" button="Save" onAdd={rename} />
      {manages && (
        <Form action={({ role }) => invite(team, role)}>
          <button className="quiet" name="role" value="members">Invite a member</button>
          <button className="quiet" name="role" value="managers">Invite a manager</button>
        </Form>
      )}
    </section>
  );
}
