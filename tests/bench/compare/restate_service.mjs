// Restate's side of the comparison: the counterparts of Counter and of Teller.sell in
// features.capnp. To find the SDK, this file must be copied beside the folder node_modules.
import http2 from "node:http2";
import * as restate from "@restatedev/restate-sdk";

const counter = restate.object({
  name: "Counter",
  handlers: {
    add: async (ctx, { by }) => {
      const value = ((await ctx.get("value")) ?? 0) + by;
      ctx.set("value", value);
      return value;
    },
    value: restate.handlers.object.shared(async (ctx) => (await ctx.get("value")) ?? 0),
  },
});

const sellThree = restate.workflow({
  name: "SellThree",
  handlers: {
    run: async (ctx) => {
      let sold = 0;
      for (const name of ["first", "second", "third"]) sold += await ctx.run(name, () => 1);
      return sold;
    },
  },
});

http2.createServer(restate.createEndpointHandler({ services: [counter, sellThree] })).listen(9080);
