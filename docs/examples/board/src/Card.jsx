import { attach, fileURL } from "quinto/files";
import { useCallback } from "react";
import { Add, Field, Form } from "./Form.jsx";
import { q, useLoaded } from "./quinto.js";
import { asText } from "./Status.jsx";

export const columns = ["Ideas", "Doing", "Done"];

export function Card({ card, path, cards, comments, edits }) {
  const { id, attachment } = card;
  const title = asText(card.title);
  const comment = (text) => comments.create({ card: id, author: q.user.name, text });
  return (
    <article className="card" aria-label={title}>
      {attachment && <Picture location={attachment.location} alt={`Picture of ${title}`} />}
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
              <Form action={({ file }) => attach(q, path, id, file)}>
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

/** An <img> cannot send a token, so it gets a signed link. */
function Picture({ location, alt }) {
  const [url] = useLoaded(useCallback(() => fileURL(q, { location }), [location]));
  return url && <img src={url} alt={alt} />;
}
