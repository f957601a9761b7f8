import { fileURL } from "quinto/files";
import { useCallback, useEffect } from "react";
import { Add, Field, Form } from "./Form.jsx";
import { q, useLoaded } from "./quinto.js";
import { asText } from "./Status.jsx";

export const columns = ["Ideas", "Doing", "Done"];

export function Card({ card, cards, comments, edits }) {
  const { id, attachment } = card;
  const title = asText(card.title);
  const comment = (text) => comments.create({ card: id, author: q.user.name, text });
  return (
    <article className="card" aria-label={title}>
      {attachment && <Picture attachment={attachment} alt={`Picture of ${title}`} />}
      <h3>{title}</h3>
      <ul className="lines">
        {comments.records.filter(({ card }) => card === id).map(({ id, author, text }) => (
          <li key={id}><small>{asText(author)}</small> <span>{asText(text)}</span></li>
        ))}
      </ul>
      <details>
        <summary>{edits ? "Comment or edit" : "Comment"}</summary>
        <div className="stack">
          <Add label="Your comment" button="Send" onAdd={comment} />
          {edits && (
            <>
              <Form action={({ file }) => cards.attach(id, file)}>
                <Field label="Picture" name="file" type="file" accept=".jpg,.jpeg,.png,.gif" />
                <button className="quiet">Upload</button>
              </Form>
              <div className="row">
                {columns.filter((column) => column !== card.column).map((column) => (
                  <button key={column} className="quiet" onClick={() => cards.update(id, { column })}>
                    Move to {column}
                  </button>
                ))}
                <button className="quiet" onClick={() => cards.remove(id)}>Delete</button>
              </div>
            </>
          )}
        </div>
      </details>
    </article>
  );
}

/** An <img> cannot send a token, so it gets a signed link. A file that waits shows, too. */
function Picture({ attachment: { location, mimetype }, alt }) {
  const load = useCallback(() => fileURL(q, { location, mimetype }), [location, mimetype]);
  const [url] = useLoaded(load);
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  return url && <img src={url} alt={alt} />;
}
