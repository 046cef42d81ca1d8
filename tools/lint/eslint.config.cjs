// The rules of eslint for new files: those that eslint and typescript-eslint recommend.
// This file is CommonJS, because only require() finds the packages in build/lint through NODE_PATH.
const js = require("@eslint/js");
const globals = require("globals");
const typescript = require("typescript-eslint");

module.exports = [
  js.configs.recommended,
  // The clients run both in Node.js and in browsers, and tests pass functions to a browser.
  { languageOptions: { globals: { ...globals.node, ...globals.browser } } },
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.{ts,mts,cts}"] })),
];
