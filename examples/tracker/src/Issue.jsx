import { fileURL } from "quinto/files";
import { useCallback, useEffect } from "react";
import { Add, Field, Form } from "./Form.jsx";
import { q, useLoaded } from "./quinto.js";

export const statuses = ["open", "doing", "done"];

const isMine = ({ author = q.user.id }) => author === q.user.id;

export function Issue({ issue, issues, comments, votes, manages, nameOf }) {
  const { id, title, attachment } = issue;
  const about = (list) => list.records.filter((record) => record.issue === id);
  const myVote = about(votes).find(isMine);
  const vote = () => (myVote ? votes.remove(myVote.id) : votes.create({ issue: id }));
  return (
    <article className="card" aria-label={title}>
      {attachment && <Picture attachment={attachment} alt={`Picture of ${title}`} />}
      <h3>{title}</h3>
      <div className="row">
        <small className="grow">by {nameOf(issue.author)}, votes: {issue.votes ?? 0}</small>
        <button className="quiet" onClick={vote}>{myVote ? "Take back" : "Vote"}</button>
      </div>
      <ul className="lines">
        {about(comments).map(({ id, author, text }) => (
          <li key={id}><small>{nameOf(author)}</small> <span>{text}</span></li>
        ))}
      </ul>
      <details>
        <summary>Comment or edit</summary>
        <div className="stack">
          <Add label="Your comment" button="Send" onAdd={(text) => comments.create({ issue: id, text })} />
          <Add label="New title" button="Rename" onAdd={(title) => issues.update(id, { title })} />
          <Form action={({ file }) => issues.attach(id, file)}>
            <Field label="Picture" name="file" type="file" accept=".jpg,.jpeg,.png,.gif" />
            <button className="quiet">Upload</button>
          </Form>
          <div className="row">
            {manages && statuses.filter((status) => status !== issue.status).map((status) => (
              <button key={status} className="quiet" onClick={() => issues.update(id, { status })}>
                Move to {status}
              </button>
            ))}
            {(manages || isMine(issue)) && <button className="quiet" onClick={() => issues.remove(id)}>Delete</button>}
          </div>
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
