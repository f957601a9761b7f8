// The steps that change the service: rights, keys, nodes and backups. steps.mjs says what a step
// is.
import { any, edits, right } from "./draws.mjs";
import { IDS } from "./records.mjs";
import { store } from "./server.mjs";
import { makeEdits } from "./steps-edits.mjs";

function changeRights({ model }, rights) {
  Object.assign(model.server, rights);
  model.rightsChanged = true;
}

/** Returns the permissions of "tasks". Alice has hers from the bucket. */
const permissions = (rights) => {
  const having = (right) => Object.keys(rights).filter((who) => rights[who] === right);
  return { permissions: { read: having("read"), write: having("write") } };
};

async function shareTasks(at, rights) {
  changeRights(at, rights);
  const { tasks, group } = at.model.server;
  const { service } = at.world;
  const body = permissions({ "account:bob": tasks, [service.group]: group });
  await service.write("PATCH", service.uris.tasks, body);
}

export const SERVICE = {
  "right on a list": {
    weight: 25,
    draw: { right },
    run: (at, { right }) => shareTasks(at, { tasks: right }),
  },

  "right of a group": {
    weight: 10,
    draw: { right },
    run: (at, { right }) => shareTasks(at, { group: right }),
  },

  "group joined or left": {
    weight: 15,
    run(at) {
      const { service } = at.world;
      changeRights(at, { member: !at.model.server.member });
      const members = at.model.server.member ? ["account:bob"] : [];
      return service.write("PUT", service.group, { data: { members } });
    },
  },

  "right on a record": {
    weight: 20,
    draw: { id: any(...IDS), right },
    possible: ({ model }, { id }) => model.server.records[`tasks/${id}`]?.data,
    run({ model, world: { service } }, { id, right }) {
      const key = `tasks/${id}`;
      store(model.server, key, { shared: right ?? undefined }, "office", model.time);
      model.writes.push({ key, data: model.server.records[key].data });
      const body = permissions({ "account:bob": right });
      return service.write("PATCH", `${service.uris.tasks}/records/${id}`, body);
    },
  },

  "member of the encrypted list changed": {
    weight: 10,
    draw: { right: any("write", "write", "read", null) },
    run(at, { right }) {
      changeRights(at, { diary: right, kid: at.model.server.kid + !right });
      at.model.bobWasRemoved ||= !right;
      return at.world.service.keys.share("account:bob", right);
    },
  },

  "new key": {
    weight: 8,
    run({ model, world }) {
      model.server.kid++;
      return world.service.keys.rotate();
    },
  },

  failover: {
    weight: 8,
    rough: true,
    draw: { edits },
    run(at, { edits }) {
      at.world.hurried = new Set(at.world.devices);
      return at.world.service.failover(() => makeEdits(at, edits));
    },
  },

  backup: {
    weight: 50,
    rough: true,
    possible: ({ model }) => !model.backup,
    run({ model, world }) {
      model.backup = model.time;
      return world.service.backup();
    },
  },

  restore: {
    weight: 30,
    rough: true,
    possible: ({ model }) => model.backup,
    async run({ model, world }) {
      const { backup, server, time } = model;
      const state = model.past[backup];
      model.lostKeys ||= server.kid !== state.kid;
      model.restores.push({ backup, time });
      model.backup = undefined;
      Object.assign(server, state, { records: { ...state.records } });
      model.rightsChanged = true;
      world.hurried = new Set(world.devices);
      for (const device of model.devices) {
        if (device.session === "ended" && device.endedAt > backup) device.session = "valid";
        if (device.signedInAt > backup) Object.assign(device, { session: "ended", endedAt: 0 });
        if (device.up) model.noteRestores(device);
      }
      await world.service.restore();
    },
  },
};
