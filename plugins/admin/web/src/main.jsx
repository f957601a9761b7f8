import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { greet, hello } from './api/service.js';
import { session } from './api/session.js';
import { Frame } from './app/frame.jsx';
import { Palette } from './app/palette.jsx';
import { Login } from './features/login/index.jsx';
import { Questions } from './ui/dialog.jsx';
import { Keys } from './ui/keys.jsx';
import { Toasts } from './ui/toast.jsx';

const { title, color } = document.documentElement.dataset;
if (title) document.title = title;
if (color) document.documentElement.style.setProperty('--mark', color);

function App() {
  const user = session.value?.user;
  const [entered, setEntered] = useState(Boolean(user));
  useEffect(() => {
    if (!user) return;
    setEntered(true);
    if (!hello.value?.user) greet().catch(() => {});
  }, [user]);
  return (
    <>
      {!user && <Login />}
      {(user || entered) && (
        <div class="all" hidden={!user}>
          <Frame />
          <Keys />
          <Palette />
        </div>
      )}
      <Questions />
      <Toasts />
    </>
  );
}

render(<App />, document.getElementById('app'));
