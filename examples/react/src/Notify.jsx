import { disablePush, enablePush, resumePush } from "quinto/push";
import { Form } from "./Form.jsx";
import { q, useLoaded } from "./quinto.js";

const loadLists = () => resumePush(q);

/** Turns notifications about a list on and off, for this device. */
export function Notify({ path }) {
  const [lists = [], reload] = useLoaded(loadLists);
  const on = lists.includes(path);

  async function toggle() {
    const wanted = on ? lists.filter((other) => other !== path) : [...lists, path];
    if (!wanted.length) await disablePush(q);
    else if (!(await enablePush(q, wanted))) {
      return "Notifications are blocked. On an iPhone, first choose Share, then Add to Home Screen.";
    }
    reload();
  }

  return (
    <Form action={toggle}>
      <button className="quiet">{on ? "Stop notifications" : "Notify me of changes"}</button>
    </Form>
  );
}
