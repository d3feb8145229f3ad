// The keys and the buttons of every page. Pages are made on the server, and no script parses a record.

import "./charts.js";
import "./records.js";
import { openSearch } from "./search.js";
import "./updates.js";

// Only their pages load these.
if (document.getElementById("editor")) import("./editor.js");
if (document.getElementById("dashboard")) import("./dashboard.js");

/** Time for which a button says that it has copied. */
const COPIED_MS = 1500;

document.addEventListener("keydown", (event) => {
  const isTyping = document.activeElement?.matches("input, textarea, select");
  const search = document.querySelector("input[type=search]");
  if (event.key === "/" && !isTyping && search instanceof HTMLInputElement) {
    event.preventDefault();
    search.focus();
  } else if ((event.key === "/" && !isTyping) || (event.key === "k" && (event.ctrlKey || event.metaKey))) {
    openSearch(event);
  } else if (event.key === "Escape") {
    const summary = document.querySelector(".menu[open] summary");
    if (summary instanceof HTMLElement) summary.focus();
    summary?.parentElement?.removeAttribute("open");
  }
});

document.addEventListener("click", ({ target }) => {
  for (const menu of document.querySelectorAll(".menu[open]")) menu.toggleAttribute("open", target instanceof Node && menu.contains(target));
});

document.addEventListener("click", async ({ target }) => {
  if (!(target instanceof HTMLElement && target.matches("[data-copy]") && target.previousElementSibling)) return;
  try {
    await navigator.clipboard.writeText(target.previousElementSibling.textContent ?? "");
    target.textContent = "Copied";
    setTimeout(() => (target.textContent = "Copy"), COPIED_MS);
  } catch {
    // Without TLS, only localhost has a clipboard. A selection would leave out folded parts.
    for (const fold of target.previousElementSibling.querySelectorAll("button")) if (fold.ariaExpanded === "false") fold.click();
    getSelection()?.selectAllChildren(target.previousElementSibling);
  }
});

// On a phone the sections are one row, which may be wider than the screen.
const current = document.querySelector(".side [aria-current]");
if (current instanceof HTMLElement) current.parentElement?.scrollTo(current.offsetLeft - innerWidth / 3, 0);
