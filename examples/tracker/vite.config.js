import react from "@vitejs/plugin-react";

// `npm run dev` passes requests on to this node. examples/run starts it.
const target = process.env.QUINTO_URL ?? "http://127.0.0.1:8804";

export default {
  plugins: [react()],
  publicDir: "node_modules/quinto/starter", // icon.svg, style.css and sw.js
  resolve: { preserveSymlinks: true }, // a client that npm has linked finds React here
  server: { proxy: { "/v1": { target, ws: true } } },
};
