// Runs in the page: the same phases for both clients.
import { connect } from "/quinto.min.js";

const frame = () => new Promise(requestAnimationFrame);

/** Each client has the phases, and `records`. Edits resolve when they are on the disk. */
const clients = {
  async quinto({ url, user, password, bucket, size }) {
    const q = connect(url);
    await q.ready;
    if (!q.user) await q.signIn(user, password);
    let list;
    let check;
    const until = (test) => new Promise((resolve) => (check = () => test() && resolve())());
    const client = {
      records: [],
      sync: () => follow(() => list.state === "live"),
      open: () => follow(() => client.records.length === size),
      catchUp: () => until(() => list.state === "live"),
      create: (data) => list.create(data),
      update: ({ id }, fields) => list.update(id, fields),
      send: () => until(() => !list.pending),
    };
    function follow(test) {
      list = q.list(`${bucket}/tasks`);
      list.subscribe(() => {
        client.records = list.records; // as a page that draws them would
        check?.();
      });
      return until(test);
    }
    return client;
  },

  async "kinto.js"({ url, user, password, bucket }) {
    const headers = { Authorization: `Basic ${btoa(`${user}:${password}`)}` };
    const list = new (Kinto.default ?? Kinto)({ remote: `${url}/v1`, bucket, headers }).collection("tasks");
    const client = {
      sync: () => list.sync().then(client.open),
      open: async () => (client.records = (await list.list({ order: "" })).data),
      catchUp: () => list.sync(),
      create: (data) => list.create(data),
      update: (record, fields) => list.update({ ...record, ...fields }),
      send: () => list.sync(),
    };
    return client;
  },
};

const heap = () => (gc(), performance.memory.usedJSHeapSize);
let client, setup, emptyHeap;

window.begin = async (name, options) => {
  emptyHeap = heap();
  client = await clients[name]((setup = options));
};

/** Returns the bytes that scripts hold, and how many records the client shows. */
window.contents = () => ({ heap: heap() - emptyHeap, count: client.records.length });

const inOneTurn = (edit) => Promise.all(Array.from({ length: setup.edits }, (_, i) => edit(i)));
const spread = (i) => client.records[Math.floor((i * setup.size) / setup.edits)];
const phases = {
  create: () => inOneTurn((i) => client.create({ title: `New ${i} `.repeat(10), done: false, added: true })),
  update() {
    const records = Array.from({ length: setup.edits }, (_, i) => spread(i));
    return inOneTurn((i) => client.update(records[i], { mark: setup.mark }));
  },
};

/** Runs phases one after the other, and returns the time and the longest frame of each, in ms. */
window.measure = async (...names) => {
  let longest = 0;
  let last;
  let drawing = true;
  await frame();
  const frames = (async () => {
    for (last = performance.now(); drawing; last = performance.now()) {
      await frame();
      longest = Math.max(longest, performance.now() - last);
    }
  })();
  const results = [];
  for (const name of names) {
    const begun = performance.now();
    await (phases[name] ?? client[name])();
    const time = performance.now() - begun;
    await frame();
    results.push({ time, frame: longest });
    longest = 0;
  }
  drawing = false;
  await frames;
  return results;
};
