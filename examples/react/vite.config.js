import react from "@vitejs/plugin-react";

// `npm run dev` passes requests on to this node. ./run starts it.
const target = process.env.QUINTO_URL ?? "http://127.0.0.1:8802";

export default {
  plugins: [react()],
  resolve: { preserveSymlinks: true }, // linked files find React here
  server: { proxy: { "/v1": { target, ws: true } } },
};
