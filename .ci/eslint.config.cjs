// ESLint's recommended rules, for scripts that Node runs and for the modules of the console and the examples.
const globals = { console: "readonly", process: "readonly" };

module.exports = [
  require("@eslint/js").configs.recommended,
  { languageOptions: { sourceType: "commonjs", globals } },
  {
    files: ["services/console/src/assets/*.js", "docs/examples/javascript/*.js"],
    languageOptions: { sourceType: "module" },
    // tsc knows the names of the browser and of Node, and finds the undefined ones.
    rules: { "no-undef": "off" },
  },
  { files: ["docs/examples/javascript/fixture/*.js"], languageOptions: { sourceType: "module" } },
];
