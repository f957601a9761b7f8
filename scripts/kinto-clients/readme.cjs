// The first lines of kinto.js's own README, as a user who logs in with a name that he has just made up.
//
//   node readme.cjs URL USER:PASSWORD
require("fake-indexeddb/auto");
const Kinto = require("kinto").default;

async function main() {
  const kinto = new Kinto({ remote: process.argv[2], headers: { Authorization: "Basic " + btoa(process.argv[3]) } });
  const posts = kinto.collection("posts");

  // Create and store a new post in the browser local database
  await posts.create({ title: "first post" });

  // Publish all local data to the server, import remote changes
  const { ok, published } = await posts.sync();
  if (!ok || published.length !== 1) throw new Error(`published ${published.length}`);
  console.log(JSON.stringify({ methods: 1 }));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
