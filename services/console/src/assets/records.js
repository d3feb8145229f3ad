// Follows the link to the next step of a search or of the live view, and moves that page's rows into this one.

/** The rows after which a search waits for the user. */
const WANTED_ROWS = 50;
/** The most rows of the table. The live view drops its oldest ones, and a search goes on in a new page. */
const MAX_ROWS = 500;
/** The live view's pause after a step that has caught up, and after one that has not. */
const IDLE_MS = 700;
const BUSY_MS = 100;

/**
 * Waits for `ms`, and then for as long as the tab is hidden.
 * @param {number} ms @param {AbortSignal} signal
 */
async function pause(ms, signal) {
  await new Promise((resume) => setTimeout(resume, ms));
  while (document.hidden) {
    await new Promise((resume) => document.addEventListener("visibilitychange", resume, { once: true }));
  }
  signal.throwIfAborted();
}

/**
 * Fetches a step. One that no click has asked for does not prolong the session.
 * @param {string} address @param {boolean} isClicked @param {AbortSignal} signal @returns {Promise<Document>}
 */
async function fetchStep(address, isClicked, signal) {
  const response = await fetch(address, { signal, headers: isClicked ? {} : { "Weir-Refresh": "1" } }).catch(() => null);
  if (!response) throw new Error("The server does not answer.");
  if (response.redirected || response.status === 401) throw new Error("The session has ended. Reload the page to sign in.");
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (page.getElementById("coverage")) return page;
  throw new Error(page.querySelector(".notice.bad p")?.textContent ?? `The server answers with status ${response.status}.`);
}

class Follower {
  #button = document.createElement("button");
  /** Ends the steps in progress. @type {AbortController | undefined} */
  #running;
  #link;
  #table;
  #isLive;

  /** @param {HTMLAnchorElement} link @param {Element} table */
  constructor(link, table) {
    this.#link = link;
    this.#table = table;
    this.#isLive = link.matches("[data-live]");
    this.#button.id = link.id;
  }

  start() {
    this.#link.replaceWith(this.#button);
    this.#button.addEventListener("click", () => this.#onClick());
    if (this.#link.matches("[data-goes-on]")) this.#run(false);
    else this.#stop();
  }

  #onClick() {
    if (this.#running) this.#stop();
    else if (!this.#isLive && this.#table.childElementCount >= MAX_ROWS) location.assign(this.#link.href);
    else this.#run(true);
  }

  #stop() {
    this.#running?.abort();
    this.#running = undefined;
    this.#button.textContent = "Continue";
  }

  /** @param {boolean} isClicked */
  async #run(isClicked) {
    const { signal } = (this.#running = new AbortController());
    const status = document.getElementById("status");
    status?.replaceChildren();
    this.#button.textContent = "Stop";
    try {
      let rows = 0;
      let isFirst = true;
      do {
        const page = await fetchStep(this.#link.href, isClicked && isFirst, signal);
        signal.throwIfAborted();
        const added = this.#take(page);
        rows += added;
        isFirst = false;
        await pause(this.#pauseMs(added), signal);
      } while (!this.#button.hidden && this.#link.matches("[data-goes-on]") && (this.#isLive || rows < WANTED_ROWS));
    } catch (error) {
      if (signal.aborted) return;
      status?.replaceChildren(error instanceof Error ? error.message : String(error));
    }
    this.#stop();
  }

  /** @param {number} rows @returns {number} */
  #pauseMs(rows) {
    if (!this.#isLive) return 0;
    return rows === WANTED_ROWS ? BUSY_MS : IDLE_MS;
  }

  /**
   * Takes over rows, coverage and link at once, so that a stop loses and repeats no record.
   * @param {Document} page @returns {number} The number of new rows.
   */
  #take(page) {
    const rows = page.querySelectorAll(".records tbody tr");
    if (this.#isLive) this.#table.prepend(...rows);
    else this.#table.append(...rows);
    while (this.#isLive && this.#table.childElementCount > MAX_ROWS) this.#table.lastElementChild?.remove();
    for (const newer of page.querySelectorAll("#coverage, #nothing")) {
      const older = document.getElementById(newer.id);
      if (!newer.isEqualNode(older)) older?.replaceWith(newer);
    }
    document.getElementById("gaps")?.remove();
    document.querySelector(".content")?.prepend(...page.querySelectorAll("#gaps"));
    const link = page.getElementById("next");
    if (link instanceof HTMLAnchorElement) this.#link = link;
    else this.#button.hidden = true;
    return rows.length;
  }
}

const next = document.getElementById("next");
const records = document.querySelector(".records tbody");
if (next instanceof HTMLAnchorElement && records) new Follower(next, records).start();

// A choice needs no further press of a button.
document.querySelector(".search-bar")?.addEventListener("change", ({ target }) => {
  if (target instanceof Element && target.matches("select, [type=checkbox]")) target.closest("form")?.requestSubmit();
});

// A whole row leads to its record, unless the user selects its text.
records?.addEventListener("click", ({ target }) => {
  if (!(target instanceof Element) || target.closest("a") || getSelection()?.toString()) return;
  target.closest("tr")?.querySelector("a")?.click();
});
