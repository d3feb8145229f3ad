// ESLint's recommended rules, for scripts that Node runs.
const globals = { console: "readonly", process: "readonly" };

module.exports = [require("@eslint/js").configs.recommended, { languageOptions: { sourceType: "commonjs", globals } }];
