// The file of a record. That of a stored record is changed at once; that of a new one is sent with it.
import { useEffect, useRef, useState } from 'preact/hooks';
import { can, readonly } from '../../api/service.js';
import { attachment as text, common, size } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { say } from '../../ui/toast.jsx';
import { isFile } from './file.js';
import { change, linkTo } from './requests.js';

const pictures = /^image\/(png|jpeg|gif|webp|avif|bmp|svg\+xml)$/;
const largestPicture = 20e6; // bytes that are loaded unasked
const renewAfter = 4 * 60_000; // ms; a link works for ten minutes at least

/** Whether the form has this part. Other values of the member are ordinary data. */
export function hasAttachment(meta, data) {
  const value = data?.attachment ?? null;
  const own = meta.schema?.properties?.attachment && !meta.attachment?.enabled;
  return can('attachments') && (isFile(value) || (value === null && !own && meta.attachment?.enabled !== false));
}

/** Whether each record must have a file. As in kinto-admin, only the page checks this. */
export const needsFile = (meta) => hasAttachment(meta) && meta.attachment?.required === true;

/** @param {{draft: import('../edit/draft.js').Draft, required: boolean, onSaved: (answer: any) => void}} props */
export function Attachment({ draft, required, onSaved }) {
  const input = useRef();
  const [error, setError] = useState('');
  const seen = (draft.theirs.value ?? draft.base.value)?.attachment;
  const stored = isFile(seen) && seen;
  const chosen = draft.file.value;
  const sending = draft.sending.value;

  const set = async (file) => {
    setError('');
    if (draft.isNew) return void (draft.file.value = file);
    const action = file ? text.replace : text.remove;
    if (stored && !(await ask({ title: text.sure(action, stored.filename), text: text.noUndo, action, danger: true })))
      return;
    try {
      const answer = await change(draft, seen, file);
      draft.rebase(answer.data);
      onSaved(answer);
      say(file ? text.attached(file.name) : text.removed);
    } catch (problem) {
      const message =
        problem.status === 403 && !problem.details ? common.forbidden : problem.message.replace(/^body: /, '');
      if (input.current) setError(message);
      else say(message, { bad: true }); // the user has gone on to something else
    }
  };
  const choose = ({ target }) => {
    if (target.files[0]) set(target.files[0]);
    target.value = ''; // so that the same file can be chosen again
  };
  const drop = (event) => {
    event.preventDefault();
    const [file] = event.dataTransfer.files;
    if (file && !sending && !readonly.value) set(file);
  };
  if (readonly.value && !stored) return null;
  return (
    <div
      class="field attachment"
      role="group"
      aria-label={text.title}
      onDragOver={(event) => event.preventDefault()}
      onDrop={drop}
    >
      <div class="top">
        {text.title} {required && <span class="note">{common.required}</span>}
      </div>
      {stored && <Stored key={stored.location + stored.hash} file={stored} />}
      {chosen && (
        <p>
          <bdi>{chosen.name}</bdi> <span class="dim">{size(chosen.size)}</span>
        </p>
      )}
      {sending && <progress value={sending.part} aria-label={text.sending(sending.name)} />}
      <input type="file" hidden ref={input} onChange={choose} />
      {!readonly.value && (
        <div class="row">
          <Button kind="small" onClick={sending?.stop ?? (() => input.current.click())}>
            {sending ? text.stop : stored || chosen ? text.another : text.choose}
          </Button>
          {(stored || chosen) && !sending && !required && (
            <Button kind="small danger" onClick={() => set(null)}>
              {text.remove}
            </Button>
          )}
          <span class="dim">{sending ? text.sent(sending.part) : text.drop}</span>
        </div>
      )}
      {error && (
        <p class="hint bad" role="alert">
          {error}
        </p>
      )}
    </div>
  );
}

function Stored({ file }) {
  const [link, setLink] = useState();
  const [picture, setPicture] = useState(); // the first link, so that it is loaded once; false: it is no picture
  const [error, setError] = useState('');
  useEffect(() => {
    const renew = () =>
      linkTo(file).then(
        (url) => (setLink(url), setPicture((first) => first ?? url), setError('')),
        (problem) => setError(problem.status === 404 ? text.missing : problem.message),
      );
    renew();
    const timer = setInterval(renew, renewAfter);
    return () => clearInterval(timer);
  }, []);
  const bytes = typeof file.size === 'number' ? file.size : 0;
  return (
    <>
      {picture && pictures.test(file.mimetype) && bytes <= largestPicture && (
        <img src={picture} alt={text.picture(file.filename)} onError={() => setPicture(false)} />
      )}
      <p class="row">
        <a href={link} target="_blank" rel="noopener noreferrer">
          <bdi>{file.filename}</bdi>
        </a>
        <span class="dim">
          {size(bytes)}, {file.mimetype}
        </span>
      </p>
      {error && <p class="hint bad">{error}</p>}
    </>
  );
}
