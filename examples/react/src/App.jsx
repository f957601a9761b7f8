import { useUser } from "quinto/react";
import { Frame } from "./Frame.jsx";
import { List } from "./List.jsx";
import { Notify } from "./Notify.jsx";
import { q, useLoaded } from "./quinto.js";
import { Share } from "./Share.jsx";

const loadShared = () => q.shared();
const nameOf = (path) => path.split("/").at(-1);

export function App() {
  return <Frame title="Tasks"><Lists /></Frame>;
}

function Lists() {
  // The list has its owner's name, so that others can tell whose it is.
  const own = `${useUser()?.name.replace(/\W/g, "-")}-tasks`;
  const path = new URLSearchParams(location.search).get("list") ?? own;
  const [shared = []] = useLoaded(loadShared);
  const paths = new Set([own, ...shared.map((share) => share.path), path]);
  return (
    <>
      <nav aria-label="Lists">
        {Array.from(paths, (to) => (
          <a key={to} href={`/?list=${to}`} aria-current={to === path && "page"}>{nameOf(to)}</a>
        ))}
      </nav>
      <List path={path} name={nameOf(path)} />
      <Share path={path} />
      <Notify path={path} />
    </>
  );
}
