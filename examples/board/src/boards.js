// A board is a bucket, and a role is a group in it. The server enforces the roles. The page only
// hides the buttons that would be refused.
import { q } from "./quinto.js";

export const roles = { editors: "editor", guests: "guest" };

const group = (board, role) => `/buckets/${board}/groups/${role}`;

/** Creates a board, completely or not at all, and returns its id. */
export async function createBoard(title) {
  const id = crypto.randomUUID();
  const path = `/buckets/${id}`;
  const editors = group(id, "editors");
  const all = [editors, group(id, "guests")];
  await q.request("POST", "/batch", {
    transaction: true,
    defaults: { method: "PUT" },
    requests: [
      { path, body: { data: { title }, permissions: { read: all } } },
      ...all.map((path) => ({ path, body: { data: { members: [] } } })),
      { path: `${path}/collections/cards`, body: { permissions: { write: [editors] } } },
      // Members can add comments, and change only their own.
      { path: `${path}/collections/comments`, body: { permissions: { "record:create": all } } },
    ],
  });
  return id;
}

/** Returns the boards that the user can read. */
export const loadBoards = async () =>
  (await q.request("GET", "/buckets?has_title=true&_sort=title")).data;

/** Returns the members of a board, and what the user can do there. */
export async function loadTeam(board) {
  const { permissions } = await q.request("GET", `/buckets/${board}`);
  const groups = (await q.request("GET", `/buckets/${board}/groups?_sort=id`)).data;
  const members = groups.flatMap(({ id: role, members }) => members.map((id) => ({ id, role })));
  const owns = Boolean(permissions.write); // only writers see the permissions
  const edits = owns || members.some(({ id, role }) => id === q.user.id && role === "editors");
  return { members, owns, edits };
}

/** Returns a link with which one person can join. */
export const invite = (board, role) => q.invite(group(board, role), "member");

/** Takes a role away. It fails with 412 if somebody joins at the same moment. */
export async function removeMember(board, { id, role }) {
  const { data } = await q.request("GET", group(board, role));
  const members = data.members.filter((other) => other !== id);
  const unchanged = { "If-Match": `"${data.last_modified}"` };
  await q.request("PATCH", group(board, role), { data: { members } }, unchanged);
}
