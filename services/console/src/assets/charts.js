// Shows the values under the pointer in a chart's legend. The server has written a text for each moment.

/** @type {Map<Element, string | null>} The texts that the pointer has replaced. */
const replaced = new Map();

/** @param {Element} element @returns {string[]} */
const valuesOf = (element) => element.getAttribute("data-values")?.split("|") ?? [];

document.addEventListener("pointermove", ({ target, clientX }) => {
  for (const [label, text] of replaced) label.textContent = text;
  replaced.clear();
  const drawing = target instanceof Element && target.closest(".chart svg");
  if (!(drawing instanceof SVGSVGElement)) return;

  const { left, width } = drawing.getBoundingClientRect();
  const xs = valuesOf(drawing);
  const distances = xs.map((x) => Math.abs(Number(x) / drawing.viewBox.baseVal.width - (clientX - left) / width));
  const nearest = distances.indexOf(Math.min(...distances));
  drawing.querySelector(".pointer")?.setAttribute("transform", `translate(${xs[nearest]})`);
  for (const label of drawing.parentElement?.querySelectorAll("figcaption [data-values]") ?? []) {
    replaced.set(label, label.textContent);
    label.textContent = valuesOf(label)[nearest];
  }
});
