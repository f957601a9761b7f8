/** Says whether a list is live, and how much is on this device only. */
export function Status({ list: { state, pending } }) {
  return <small role="status" data-state={state}>{state}{pending > 0 && `, ${pending} to send`}</small>;
}

/** Shows the edits that the server has refused. They stay until the user decides. */
export function Unsent({ list }) {
  return list.unsent.map(({ key, data, error, retry, discard }) => (
    <div key={key} className="row">
      <p role="alert">{data?.title ?? data?.text ?? "A change"} was not saved: {error.message}</p>
      <button className="quiet" onClick={() => retry()}>Try again</button>
      <button className="quiet" onClick={() => discard()}>Discard</button>
    </div>
  ));
}

/** Others can store any JSON in a field, and React throws if it is given an object. */
export const asText = (value) => (typeof value === "string" ? value : "");
