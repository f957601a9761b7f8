import { Field, Form } from "./Form.jsx";
import { q } from "./quinto.js";

export function Share({ path }) {
  async function share({ who, right }) {
    if (right && who.includes("@")) {
      await q.invite(path, right, who);
      return `An invitation is on its way to ${who}.`;
    }
    await q.share(path, who, right || null);
    return right ? `${who} can ${right} this list.` : `${who} has no access now.`;
  }

  return (
    <section className="card">
      <h2>Share this list</h2>
      <Form action={share} reasons={{ 404: "Nobody has this name." }}>
        <Field label="Name or email" name="who" />
        <select name="right" aria-label="Access">
          <option value="write">can write</option>
          <option value="read">can read</option>
          <option value="">no access</option>
        </select>
        <button>Share</button>
      </Form>
      <Form action={() => q.invite(path, "write")}>
        <button className="quiet">Invite by link</button>
      </Form>
    </section>
  );
}
