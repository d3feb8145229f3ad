"""The steps of a browser without scripts that several files need."""


def walk(visitor, path, **fields):
    """Follows a search to its end as a browser without scripts does. Returns the values, and the last page."""
    page, values = visitor.get(path, fields), []
    while True:
        values += [row["Value"] for row in page.rows("records")]
        if not page.select("#next"):
            return values, page
        page = visitor.get(page.link("Continue"))


def as_a_browser_sends(page):
    fields = {it["name"]: it.get("value", "") for it in page.select("form.action input")}
    fields |= {it["name"]: it.select_one("[selected]")["value"] for it in page.select("select")}
    return fields | {it["name"]: it.text.removeprefix("\n").replace("\n", "\r\n") for it in page.select("textarea")}
