// What TypeScript must take, and what it must refuse. platforms.test.mjs checks it.
import { connect, type Page, type Where } from "quinto";
import { useCollection, useRecord } from "quinto/react";

interface Task {
  title: string;
  day?: number;
  status: "open" | "done";
  owner: string | null;
  tags: string[];
  people: { name: string; age: number }[];
  labels: { bug: boolean };
  votes: Record<string, boolean>;
  parent?: Task;
}

export const right: Where<Task>[] = [
  { id: { in: ["a"] }, last_modified: { min: 3 }, owner: null },
  { day: { min: 1, max: 2 }, status: { in: ["open", "done"], not: "done" } },
  { tags: { contains: "a" } },
  { tags: ["a", "b"] },
  { "labels.bug": true, "votes.bob": true, "parent.parent.title": "a" },
];

export const wrong: Where<Task>[] = [
  // @ts-expect-error
  { titel: "a" },
  // @ts-expect-error
  { day: { gt: 1 } },
  // @ts-expect-error
  { day: { min: new Date() } },
  // @ts-expect-error
  { status: { in: ["late"] } },
  // @ts-expect-error
  { title: { contains: "a" } },
  // @ts-expect-error
  { labels: { bug: true } },
  // @ts-expect-error
  { "labels.bug": 1 },
  // @ts-expect-error
  { people: { contains: { name: "Ann" } } },
];

const q = connect("http://127.0.0.1:8888");
export const page: Page<Task> = await q.query<Task>("tasks", { where: right[0], sort: "-day" });
export const typed: string = useCollection<Task>(null, { where: right[0] }).records[0].title;
export const untyped = useCollection("tasks", { where: { any: { in: [1] } } }).records[0].other;
await useRecord<Task>("tasks", page.data.at(0)?.id).update({ day: null }, { ifUnmodified: 1 });
await q.transaction([{ op: "update", path: "tasks", id: "a", data: { day: 1 } }]);
// @ts-expect-error
await q.transaction([{ op: "remove", path: "tasks" }]);

// With a model, the path chooses the type.
const modelled = connect<{ tasks: Task }>("");
export const titles: string[] = modelled.list("home/tasks").records.map(({ title }) => title);
export const inBucket = (id: string) => modelled.list(`${id}/tasks`).add("a", { day: 1 });
export const other = modelled.list("notes").create({ anything: 1 });
export const general: ReturnType<typeof connect<{}>> = modelled;
// @ts-expect-error
modelled.list("tasks").create({ titel: "a" });
// @ts-expect-error
modelled.list("tasks").add("a", { title: 1 });
// @ts-expect-error
modelled.query("home/tasks", { where: { status: "late" } });
