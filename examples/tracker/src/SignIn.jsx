import { useState } from "react";
import { Field, Form } from "./Form.jsx";
import { q } from "./quinto.js";

const screens = {
  in: {
    title: "Sign in",
    offer: "I have an account",
    reasons: { 401: "Wrong name or password." },
    action: ({ name, password }) => q.signIn(name, password),
  },
  up: {
    title: "Create account",
    offer: "I am new here",
    reasons: { 412: "That name is taken." },
    async action({ name, password, email }) {
      const user = await q.signUp(name, password, email || undefined);
      if (!user) return "We have sent you a mail. Open its link to sign in.";
    },
  },
  reset: {
    title: "Reset password",
    offer: "I forgot my password",
    reasons: { 404: "This server sends no mail." },
    async action({ name }) {
      await q.resetPassword(name);
      return "If this account has a confirmed address, a mail is on its way.";
    },
  },
};

export function SignIn() {
  const [screen, setScreen] = useState("in");
  const { title, action, reasons } = screens[screen];
  return (
    <Form key={screen} className="card" action={action} reasons={reasons}>
      <h2>{title}</h2>
      <Field label="Name" name="name" autoComplete="username" autoFocus />
      {screen === "up" && <Field label="Email (optional)" name="email" type="email" required={false} />}
      {screen !== "reset" && (
        <Field label="Password" name="password" type="password"
          autoComplete={screen === "up" ? "new-password" : "current-password"} />
      )}
      <button>{title}</button>
      <div className="row">
        {Object.keys(screens).filter((other) => other !== screen).map((other) => (
          <button key={other} type="button" className="quiet" onClick={() => setScreen(other)}>
            {screens[other].offer}
          </button>
        ))}
      </div>
    </Form>
  );
}
