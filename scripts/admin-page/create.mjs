export default [
  {
    name: "with the keyboard alone: a bucket, a collection, a record",
    small: true,
    async run(user, server) {
      const { keyboard } = await user.visit("#/", "keyboard");
      await user.page.getByRole("button", { name: "New bucket" }).focus();
      await keyboard.press("Enter");
      await user.page.getByRole("dialog").getByLabel("Name").waitFor();
      await keyboard.type("garden");
      await keyboard.press("Enter");
      await user.sees("No collections yet");
      await keyboard.press("n");
      await user.page.getByRole("dialog").getByLabel("Name").waitFor();
      await keyboard.type("plants");
      await keyboard.press("Enter");
      await user.sees("No records yet");
      await keyboard.press("n");
      await user.page.getByLabel("Id", { exact: true }).fill("rose");
      await user.page.getByRole("button", { name: "Add a field" }).focus();
      await keyboard.press("Enter");
      await user.page.getByRole("dialog").getByLabel("Name").waitFor();
      await keyboard.type("colour");
      await keyboard.press("Enter");
      await user.page.getByLabel("colour", { exact: true }).focus();
      await keyboard.type("red");
      await keyboard.press("Control+s");
      await user.message("Created.").waitFor();
      const { data } = await (await server.api("GET", "/buckets/garden/collections/plants/records/rose", undefined, { user: "keyboard" })).json();
      if (data.colour !== "red") throw new Error(JSON.stringify(data));
      await user.undo("Created.");
      await user.until("the record is gone", async () =>
        server.api("GET", "/buckets/garden/collections/plants/records/rose", undefined, { user: "keyboard", status: 404 }).then(() => true, () => false),
      );
    },
  },
];
