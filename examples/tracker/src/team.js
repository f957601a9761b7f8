// A team is a bucket with the model in ../model.json, and a role is a group in it. The server
// enforces the roles. The page only hides the buttons that would be refused.
import model from "../model.json";
import { q } from "./quinto.js";

const group = (team, role) => `/buckets/${team}/groups/${role}`;

/**
 * Creates a team, completely or not at all, and returns its id. The user is its first manager. After
 * a change of the model, `quinto apply model.json --bucket 'team-*'` brings all teams up to date.
 */
export async function createTeam(name) {
  const id = `team-${name}`;
  const path = `/buckets/${id}`;
  const put = (path, permissions, data) => {
    const absolute = JSON.stringify(permissions).replaceAll('"@', `"${group(id, "")}`);
    return { path, body: { data, permissions: JSON.parse(absolute) } };
  };
  await q.request("POST", "/batch", {
    transaction: true,
    defaults: { method: "PUT", headers: { "If-None-Match": "*" } },
    requests: [
      put(path, model.bucket, {}),
      put(group(id, "managers"), model.group_permissions.managers, { members: [q.user.id] }),
      put(group(id, "members"), model.group_permissions.members, { members: [] }),
      ...Object.entries(model.collections).map(([name, { permissions, data }]) =>
        put(`${path}/collections/${name}`, permissions, data)),
      put(`${path}/collections/products/records/mug`, {}, { title: "Mug", price: 9, stock: 3 }),
    ],
  });
  return id;
}

/** Returns the ids of the teams in which the user has a role. */
export async function loadTeams() {
  const { principals } = (await q.request("GET", "/")).user;
  return [...new Set(principals.flatMap((name) => /^\/buckets\/(team-[^/]+)/.exec(name)?.[1] ?? []))];
}

/** Returns the people of a team, each with `id` and `role`. */
export async function loadPeople(team) {
  const groups = (await q.request("GET", `/buckets/${team}/groups?_sort=id`)).data;
  return groups.flatMap(({ id: role, members }) => members.map((id) => ({ id, role })));
}

/** Returns a link with which one person can join. */
export const invite = (team, role) => q.invite(group(team, role), "member");

/** Takes a role away. It fails with 412 if somebody joins at the same moment. */
export async function removePerson(team, { id, role }) {
  const { data } = await q.request("GET", group(team, role));
  const members = data.members.filter((other) => other !== id);
  const unchanged = { "If-Match": `"${data.last_modified}"` };
  await q.request("PATCH", group(team, role), { data: { members } }, unchanged);
}
