// Vite's development server passes the requests for troupe on to a node that was started with
//   --public-listen 127.0.0.1:8000
export default {
  server: {
    proxy: {
      // Do not set `changeOrigin`: the node must see the name under which the page was opened.
      "^/(socket$|actors/|topics/|identity$|openapi.json$)": {
        target: "http://127.0.0.1:8000",
        ws: true,
      },
    },
  },
};
