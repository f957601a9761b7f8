import { QuintoProvider } from "quinto/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App.jsx";
import { q } from "./quinto.js";

if (import.meta.env.PROD) navigator.serviceWorker?.register("/sw.js").catch(console.warn);

await q.ready; // so that the sign-in form does not flash
createRoot(document.getElementById("root")).render(
  <StrictMode>
    <QuintoProvider value={q}>
      <App />
    </QuintoProvider>
  </StrictMode>,
);
