// A device with the offline-first client kinto (npm, unmodified), which goes on while nodes are killed.
//   node device.cjs URL USER:PASSWORD BUCKET COLLECTION [writes]
// It syncs again and again until its input ends, and then until a sync succeeds. With "writes" it also
// writes records all the time, without waiting for the network. At its end it prints one line of JSON:
// {"syncs", "failed", "created", "updated": what syncs brought, "records": last_modified by id}.
"use strict";

require("fake-indexeddb/auto");
const Kinto = require("kinto").default;

const [remote, auth, bucket, name, writes] = process.argv.slice(2);
const headers = { Authorization: "Basic " + Buffer.from(auth).toString("base64") };
const records = new Kinto({ remote, bucket, headers }).collection(name);
const { MANUAL, PULL_ONLY } = Kinto.syncStrategy;
const strategy = writes ? MANUAL : PULL_ONLY;
const done = { syncs: 0, failed: 0, created: 0, updated: 0 };
const PAUSE_MS = 100;
const LAST_SYNC_MS = 60_000;

let ended = false;
process.stdin.on("end", () => (ended = true)).resume();
const pause = () => new Promise((resolve) => setTimeout(resolve, PAUSE_MS));

async function write() {
  for (let n = 0; !ended; n++) {
    await records.create({ n });
    await pause();
  }
}

// For the client, a node that is killed is a network that is gone.
async function sync() {
  try {
    const { ok, created, updated } = await records.sync({ strategy });
    done.created += created.length;
    done.updated += updated.length;
    done[ok ? "syncs" : "failed"]++;
    return ok;
  } catch (error) {
    done.failed++;
    done.error = error.message;
    return false;
  }
}

async function main() {
  const writing = writes && write();
  for (; !ended; await pause()) await sync();
  await writing;
  for (const deadline = Date.now() + LAST_SYNC_MS; !(await sync()); await pause()) {
    if (Date.now() > deadline) throw new Error("no sync succeeds: " + done.error);
  }
  const { data } = await records.list({ order: "" });
  console.log(JSON.stringify({ ...done, records: Object.fromEntries(data.map((r) => [r.id, r.last_modified])) }));
}

main().catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
