import { useUser } from "quinto/react";
import { Fragment, useState, useSyncExternalStore } from "react";
import { Field, Form } from "./Form.jsx";
import { q } from "./quinto.js";
import { SignIn } from "./SignIn.jsx";

const links = {
  validate: { button: "Confirm address", done: "Your address is confirmed." },
  reset: { button: "Set password", done: "Your password is changed." },
  invite: { button: "Accept invitation", done: "You have accepted the invitation." },
};

function onHashChange(changed) {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

/** Shows its children to a user who has signed in. It also handles the links from mails. */
export function Frame({ title, children }) {
  const user = useUser();
  const hash = useSyncExternalStore(onHashChange, () => location.hash);
  const [, purpose, account] = hash.match(/^#quinto=(\w+):([^:]*)/) ?? [];
  const link = links[purpose];
  const [notice, setNotice] = useState();

  // A link does nothing until its button is pressed, because mail scanners open links.
  async function finish({ password }) {
    await q.finish(hash, password);
    setNotice(link.done);
    location.replace("#");
  }

  async function signOut() {
    await q.signOut();
    setNotice();
    history.replaceState(null, "", `/${location.hash}`); // a link may have been opened meanwhile
  }

  const expired = "This link was used already, or is too old.";
  const reasons = { 401: link === links.validate ? "Wrong password." : expired, 403: expired };
  return (
    <>
      <header>
        <h1>{title}</h1>
        {user && <span className="muted">{user.name}</span>}
        {user && <Form action={signOut}><button className="quiet">Sign out</button></Form>}
      </header>
      <main>
        <p role="status">{link === links.invite && !user ? "You are invited. Sign in first." : notice}</p>
        {link && (user || link !== links.invite) ? (
          <Form className="card" action={finish} reasons={reasons}>
            {link === links.reset && (
              <Field label="New password" name="password" type="password" autoComplete="new-password" />
            )}
            {link === links.validate && user?.name !== account && (
              <Field label={`Password of ${account}`} name="password" type="password" autoComplete="current-password" />
            )}
            <button>{link.button}</button>
            <a href="/">Cancel</a>
          </Form>
        ) : user ? <Fragment key={user.id}>{children}</Fragment> : <SignIn />}
      </main>
    </>
  );
}
