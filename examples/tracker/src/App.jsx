import "./tracker.css";
import { Field, Form } from "./Form.jsx";
import { Frame } from "./Frame.jsx";
import { useLoaded } from "./quinto.js";
import { createTeam, loadTeams } from "./team.js";
import { Tracker } from "./Tracker.jsx";

export function App() {
  return <Frame title="Tracker"><Teams /></Frame>;
}

function Teams() {
  const current = new URLSearchParams(location.search).get("team");
  const [teams = []] = useLoaded(loadTeams);
  const create = async ({ name }) => location.assign(`/?team=${await createTeam(name)}`);
  return (
    <>
      <nav aria-label="Teams">
        {teams.map((id) => (
          <a key={id} href={`/?team=${id}`} aria-current={id === current && "page"}>{id}</a>
        ))}
        <a href="/" aria-current={!current && "page"}>New team</a>
      </nav>
      {current ? <Tracker team={current} /> : (
        <Form className="card" action={create} reasons={{ 412: "That name is taken." }}>
          <Field label="Name of the team" name="name" pattern="[a-z0-9]+" title="Small letters and digits" />
          <button>Create team</button>
        </Form>
      )}
    </>
  );
}
