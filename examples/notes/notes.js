import { changePassphrase, recoveryCode, unlock } from "/crypto.js";
import { connect } from "/quinto.min.js";

const q = connect(location.origin);
navigator.serviceWorker?.register("/sw.js").catch(console.warn);

const $ = (id) => document.getElementById(id);
const copyOf = (template) => $(template).content.firstElementChild.cloneNode(true);
const nameOf = (path) => path.split("/").at(-1);
const reasons = { 0: "You are offline.", 401: "Wrong name or password.", 412: "That name is taken." };

/** Gives the keys of a notebook, once the user has unlocked. */
let keysOf;
/** The open notebook: {keys, list, cards, unsubscribe}. */
let book;

/** Makes a handler of events that shows its errors. */
const handle = (action) => async (event) => {
  event.preventDefault();
  $("problem").textContent = "";
  try {
    await action(event);
    if (event.type === "submit") event.target.reset();
  } catch (error) {
    $("problem").textContent = reasons[error.status] ?? error.message;
    $("problem").scrollIntoView();
  }
};

function show(screen) {
  for (const id of ["login", "lock", "recovery", "app"]) $(id).hidden = id !== screen;
  $("leave").hidden = !q.user;
  $(screen).querySelector("input, button").focus();
}

async function showNewCode() {
  $("code").textContent = await recoveryCode(q);
  show("recovery");
}

/** If the server has other keys than this device knows, the user decides whether to go on. */
function offerTrust(error, goOn) {
  if (error.status === 409) {
    $("trust").hidden = false;
    $("trust").onclick = handle(() => (($("trust").hidden = true), goOn()));
  }
  throw error;
}

async function unlockWith(phrase, trust = false) {
  keysOf = await unlock(q, phrase, { trust }).catch((error) =>
    offerTrust(error, () => unlockWith(phrase, true)));
  $("trust").hidden = true;
  await (keysOf.recoverable ? openBook() : showNewCode());
}

/** Opens the notebook that the address names, or the user's own. */
async function openBook(trust = false) {
  const own = `${q.user.name.replace(/\W/g, "-")}-notes`;
  const path = location.hash.slice(1) || own;
  const keys = await keysOf(path, { trust }).catch((error) => {
    if (error.status === 403) location.hash = ""; // no longer shared
    return offerTrust(error, () => openBook(true));
  });
  $("trust").hidden = true;
  if (path !== (location.hash.slice(1) || own)) return; // the user has moved on
  book?.unsubscribe();
  $("notes").replaceChildren();
  $("heading").textContent = nameOf(path);
  book = { keys, list: q.list(path, { keys }), cards: new Map() };
  book.unsubscribe = book.list.subscribe(drawNotes);
  show("app");
  drawBooks(own, path);
}

async function drawBooks(own, current) {
  const shared = await q.shared().catch(() => []); // this needs the network
  const paths = new Set([own, ...shared.map(({ path }) => path), current]);
  $("books").replaceChildren(...Array.from(paths, (path) => {
    const link = document.createElement("a");
    link.href = `#${path}`;
    link.textContent = nameOf(path);
    link.ariaCurrent = path === current && "page";
    return link;
  }));
}

function newCard(list, id) {
  const element = copyOf("note");
  element.querySelector("button").onclick = handle(() => list.remove(id));
  element.oninput = handle(({ target }) => list.update(id, { [target.name]: target.value }));
  $("notes").prepend(element);
  return element;
}

/** Changes the cards in place, so that the cursor stays where it is. */
function drawNotes() {
  const { list, cards } = book;
  $("state").dataset.state = list.state;
  $("state").textContent = list.state + (list.pending ? `, ${list.pending} to send` : "");
  $("unsent").hidden = !list.unsent.length;
  $("unsent").firstElementChild.textContent = `Not saved: ${list.unsent[0]?.error.message}`;
  const gone = new Set(cards.keys());
  for (const note of list.records) {
    if (!gone.delete(note.id)) cards.set(note.id, newCard(list, note.id));
    for (const field of cards.get(note.id).querySelectorAll("input, textarea")) {
      if (field.value !== note[field.name]) field.value = note[field.name];
    }
  }
  for (const id of gone) {
    cards.get(id).remove();
    cards.delete(id);
  }
  drawMembers();
}

function drawMembers() {
  const { keys } = book;
  if ($("fingerprint").textContent === keys.fingerprint) return;
  $("fingerprint").textContent = keys.fingerprint;
  $("members").replaceChildren(...keys.members.map((id, index) => {
    const row = copyOf("member");
    const [name, remove] = row.children;
    name.textContent = id.replace("account:", "");
    remove.ariaLabel = `Remove ${name.textContent}`;
    remove.hidden = index === 0 || id === q.user.id; // the first one is the owner
    remove.onclick = handle(() => keys.share(id, null).then(drawMembers));
    return row;
  }));
}

$("login").onsubmit = handle(({ target, submitter }) =>
  q[submitter.value](target.user.value, target.password.value));
$("lock").onsubmit = handle(({ target }) => unlockWith(target.phrase.value));
$("change").onsubmit = handle(async ({ target }) => {
  await changePassphrase(q, target.phrase.value);
  $("changed").textContent = "Your passphrase is changed.";
});
$("share").onsubmit = handle(({ target }) => book.keys.share(target.user.value).then(drawMembers));
$("add").onclick = handle(() => book.list.create({ title: "", text: "" }));
$("retry").onclick = handle(async () => {
  await openBook(); // asks the user if the keys were replaced
  await Promise.all(book.list.unsent.map((edit) => edit.retry()));
});
$("discard").onclick = handle(() => Promise.all(book.list.unsent.map((edit) => edit.discard())));
$("renew").onclick = handle(showNewCode);
$("noted").onclick = $("look").onclick = handle(() => openBook());
onhashchange = handle(() => keysOf && openBook());

// A new page is the surest way to forget the keys and the notes.
let leaving;
$("leave").onclick = handle(() => (leaving = q.signOut()));
await q.ready;
let user;
q.subscribe(() => {
  if (!keysOf) {
    user = q.user?.id;
    show(user ? "lock" : "login");
  } else if (q.user?.id !== user) {
    Promise.allSettled([leaving]).then(() => location.replace("/"));
  }
});
