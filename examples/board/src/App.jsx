import "./board.css";
import { Board } from "./Board.jsx";
import { createBoard, loadBoards } from "./boards.js";
import { Field, Form } from "./Form.jsx";
import { Frame } from "./Frame.jsx";
import { useLoaded } from "./quinto.js";
import { asText } from "./Status.jsx";

export function App() {
  return <Frame title="Board"><Boards /></Frame>;
}

function Boards() {
  const current = new URLSearchParams(location.search).get("board");
  const [boards = []] = useLoaded(loadBoards);
  const create = async ({ title }) => location.assign(`/?board=${await createBoard(title)}`);
  return (
    <>
      <nav aria-label="Boards">
        {boards.map(({ id, title }) => (
          <a key={id} href={`/?board=${id}`} aria-current={id === current && "page"}>{asText(title)}</a>
        ))}
        <a href="/" aria-current={!current && "page"}>New board</a>
      </nav>
      {current ? <Board id={current} /> : (
        <Form className="card" action={create}>
          <Field label="Title of the board" name="title" autoCapitalize="sentences" />
          <button>Create board</button>
        </Form>
      )}
    </>
  );
}
