import { useCollection } from "quinto/react";
import { useCallback } from "react";
import { invite, loadTeam, removeMember, roles } from "./boards.js";
import { Card, columns } from "./Card.jsx";
import { Add, Form } from "./Form.jsx";
import { useLoaded } from "./quinto.js";
import { Status, Unsent } from "./Status.jsx";

export function Board({ id }) {
  const cards = useCollection(`${id}/cards`);
  const comments = useCollection(`${id}/comments`);
  const [team, reloadTeam] = useLoaded(useCallback(() => loadTeam(id), [id]));
  // After a start without a network the role is unknown. The server decides later.
  const edits = team?.edits ?? cards.state === "offline";
  return (
    <>
      <Status list={{ state: cards.state, pending: cards.pending + comments.pending }} />
      <Unsent list={cards} />
      <Unsent list={comments} />
      {cards.state === "storage-full" && <p role="alert">This device has no room for all cards.</p>}
      {cards.state === "refused" ? <p>You are not a member of this board.</p> : (
        <>
          {edits && <Add label="New card" onAdd={(title) => cards.create({ title, column: columns[0] })} />}
          <div className="columns">
            {columns.map((column) => (
              <section key={column} className="stack" aria-label={column}>
                <h2>{column}</h2>
                {cards.records.filter((card) => card.column === column).map((card) => (
                  <Card key={card.id} {...{ card, cards, comments, edits }} />
                ))}
              </section>
            ))}
          </div>
          {team && <Team board={id} {...team} onChange={reloadTeam} />}
        </>
      )}
    </>
  );
}

function Team({ board, members, owns, onChange }) {
  return (
    <section className="card">
      <h2>Members</h2>
      <p className="muted">Editors change cards. Guests read and comment.</p>
      <ul className="lines">
        {members.map((member) => {
          const name = member.id.replace("account:", "");
          return (
            <li key={member.role + member.id} className="row">
              <span className="grow">{name} <small>{roles[member.role]}</small></span>
              {owns && (
                <Form action={() => removeMember(board, member).then(onChange)}>
                  <button className="quiet" aria-label={`Remove ${name}`}>Remove</button>
                </Form>
              )}
            </li>
          );
        })}
      </ul>
      {owns && (
        <Form action={({ role }) => invite(board, role)}>
          <button className="quiet" name="role" value="editors">Invite an editor</button>
          <button className="quiet" name="role" value="guests">Invite a guest</button>
        </Form>
      )}
    </section>
  );
}
