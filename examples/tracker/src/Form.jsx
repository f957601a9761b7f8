import { useState } from "react";

/**
 * A form that calls `action` with its fields, and shows the text that it returns, or its error.
 * `reasons` has your own words for errors, by status.
 */
export function Form({ action, reasons, className = "row", children }) {
  const [{ busy, message, error }, setResult] = useState({});

  async function submit(event) {
    event.preventDefault();
    if (busy) return;
    const form = event.currentTarget;
    const fields = Object.fromEntries(new FormData(form, event.nativeEvent.submitter));
    setResult({ busy: true });
    try {
      const message = await action(fields);
      form.reset();
      setResult(typeof message === "string" ? { message } : {});
    } catch ({ status, message }) {
      setResult({ error: { 0: "You are offline.", ...reasons }[status] ?? message });
    }
  }

  return (
    <form className={className} onSubmit={submit} aria-busy={busy}>
      {children}
      <output>{message}</output>
      <p role="alert">{error}</p>
    </form>
  );
}

/** An input with its label. */
export function Field({ label, ...input }) {
  return <label>{label} <input required autoCapitalize="off" {...input} /></label>;
}

/** One line for a new record. It is empty again at once, so that the user can type on. */
export function Add({ label, button = "Add", onAdd }) {
  const [text, setText] = useState("");
  const [error, setError] = useState();

  function submit(event) {
    event.preventDefault();
    setText("");
    setError();
    onAdd(text).catch(({ message }) => setError(`${text} was not saved: ${message}`));
  }

  return (
    <form className="row" onSubmit={submit}>
      <label>{label} <input required value={text} onChange={(e) => setText(e.target.value)} /></label>
      <button>{button}</button>
      <p role="alert">{error}</p>
    </form>
  );
}
