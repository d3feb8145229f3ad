// ESLint's recommended rules, for scripts that Node runs and for the console's modules.
const globals = { console: "readonly", process: "readonly" };

module.exports = [
  require("@eslint/js").configs.recommended,
  { languageOptions: { sourceType: "commonjs", globals } },
  {
    files: ["services/src/console/assets/*.js"],
    languageOptions: { sourceType: "module" },
    // tsc knows the browser's names, and finds the undefined ones.
    rules: { "no-undef": "off" },
  },
];
