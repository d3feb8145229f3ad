// Colours JSON, folds it, and marks texts. The text is only split into its tokens, so no number is rounded, and nothing in
// it becomes markup.

import { offsetMs, wallClock, zoneName } from "./time.js";

/** A string, which may be cut off, with the colon that makes it a name; a bracket; any other scalar; the rest. */
const TOKEN = /("(?:[^"\\]|\\.)*"?)(?=(\s*:)?)|([[\]{}])|([^\s"[\]{},:]+)|[\s,:]+/gs;
/** The deepest nesting that gets elements of its own. Browsers crash on very deep ones. */
const MAX_DEPTH = 40;
const DAY_NANOS = 86_400_000_000_000;

/**
 * For each dotted path that is a time, the nanoseconds in its unit, and whether its clock is UTC.
 * @typedef {Record<string, [number, boolean] | undefined>} Times
 */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {string} className @param {...(Node | string)} content @returns {HTMLElementTagNameMap[Tag]}
 */
export function element(tag, className, ...content) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...content);
  return made;
}

/** @param {string} digits @param {[number, boolean]} unit @returns {string} Empty if the number is beyond the calendar. */
function timeOf(digits, [nanos, isUtc]) {
  if (!/^-?\d+$/.test(digits)) return "";
  // A double rounds nanoseconds, which can move a time to another day.
  const timeNanos = BigInt(digits) * BigInt(nanos);
  const timeMs = Number(timeNanos / 1_000_000n) - (timeNanos % 1_000_000n < 0n ? 1 : 0);
  if (!(timeMs > -6e13 && timeMs < 25e13)) return "";
  if (nanos === DAY_NANOS) return wallClock(timeMs, 0).split(" ")[0];
  return isUtc ? `${wallClock(timeMs, offsetMs(timeMs))} ${zoneName(offsetMs(timeMs))}` : wallClock(timeMs, 0);
}

/** The content of a string token. One that is cut, or has the console's own escapes, stays. @param {string} token @returns {string} */
function unquoted(token) {
  try {
    return JSON.parse(token);
  } catch {
    return token;
  }
}

/**
 * Replaces the text of `code` by coloured tokens. Each name tells its path, and its value if that is a scalar.
 * @param {Element} code @param {Times} [times]
 */
export function colour(code, times = {}) {
  const root = document.createDocumentFragment();
  /** The open brackets, innermost last. @type {{ inside: ParentNode, path: string, name?: HTMLElement }[]} */
  const open = [{ inside: root, path: "" }];
  for (const [token, string, colon, bracket, scalar] of (code.textContent ?? "").matchAll(TOKEN)) {
    const level = open[open.length - 1];
    const path = level.name?.dataset.path ?? level.path;
    if (colon) {
      level.name = element("span", "name", token);
      level.name.dataset.path = (level.path && `${level.path}.`) + unquoted(token);
      level.inside.append(level.name);
    } else if (bracket === "{" || bracket === "[") {
      const inside = open.length < MAX_DEPTH && element("span", "inside");
      level.inside.append(token, inside || "");
      open.push(inside ? { inside, path } : { inside: level.inside, path: "" });
    } else if (bracket && open.length > 1) {
      open.pop();
      open[open.length - 1].inside.append(token);
    } else if (string || scalar) {
      const value = element("span", string ? "string" : /^[-\d]/.test(token) ? "digits" : "word", token);
      const unit = Object.hasOwn(times, path) && times[path];
      if (unit && scalar && timeOf(token, unit)) value.dataset.time = timeOf(token, unit);
      if (level.name) level.name.dataset.value = token;
      level.inside.append(value);
    } else {
      level.inside.append(token);
    }
  }
  code.replaceChildren(root);
}

/** Gives each coloured object or array that has several lines a button that folds it. @param {Element} code */
export function addFolds(code) {
  for (const inside of code.querySelectorAll(".inside")) {
    if (!inside.firstChild?.textContent?.startsWith("\n")) continue;
    const button = Object.assign(element("button", "fold"), { type: "button", ariaLabel: "Fold", ariaExpanded: "true" });
    button.addEventListener("click", () => (button.ariaExpanded = String(!inside.toggleAttribute("hidden"))));
    inside.before(button);
  }
}

/**
 * Marks `texts` in any case. As in the search, blanks do not count in a piece of JSON.
 * @param {Element} code @param {string[]} texts
 */
export function mark(code, texts) {
  if (!texts.length) return;
  const pattern = (/** @type {string} */ text) => {
    const isJson = /"[:,]|^[[{]/.test(text);
    const letters = [...(isJson ? text.replace(/\s/g, "") : text)].map((it) => it.replace(/[\\^$.*+?()[\]{}|]/, "\\$&"));
    return letters.join(isJson ? "\\s*" : "");
  };
  const matches = [...(code.textContent ?? "").matchAll(new RegExp(texts.map(pattern).join("|"), "gi"))];
  const walker = document.createTreeWalker(code, NodeFilter.SHOW_TEXT);
  /** @type {Text[]} */
  const nodes = [];
  while (walker.nextNode()) nodes.push(/** @type {Text} */ (walker.currentNode));
  let start = 0;
  let next = 0;
  for (const node of nodes) {
    const end = start + node.length;
    /** @type {(Node | string)[]} */
    const pieces = [];
    let done = 0;
    for (; next < matches.length && matches[next].index < end; next++) {
      const from = Math.max(matches[next].index - start, 0);
      const until = matches[next].index + matches[next][0].length - start;
      pieces.push(node.data.slice(done, from), element("mark", "", node.data.slice(from, until)));
      done = until;
      // The match goes on in the next token.
      if (until > node.length) break;
    }
    if (pieces.length) node.replaceWith(...pieces, node.data.slice(done));
    start = end;
  }
}
