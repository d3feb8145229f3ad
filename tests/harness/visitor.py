"""A visitor of the web listener that needs no browser, and the pages that it gets."""

import base64
import http.client
import ssl
from urllib.parse import quote, urlencode, urlsplit

from bs4 import BeautifulSoup

from .waiting import PATIENCE_S, eventually


def segment(name):
    """Returns a name as it stands in a path of the console."""
    if name in ("", ".", ".."):
        return name.replace(".", "~2E") or "~"
    return quote(name, safe="").replace("~", "%7E").replace("%", "~")


def words(element):
    """Returns the text of an element, with single spaces between its parts."""
    return " ".join(element.get_text(" ").split())


class Visitor:
    """Keeps cookies, and follows redirects within its node.

    A path is below /console unless it begins with a slash. Fields are a dict or keywords; a list repeats its field.
    """

    def __init__(self, cluster, node, user):
        self.cluster = cluster
        self.node = node
        self.cookies = {}
        self.headers = {"Accept": "text/html"}
        self.tls = cluster.ca and ssl.create_default_context(cafile=cluster.ca)
        if user:
            self.headers["Authorization"] = "Basic " + base64.b64encode(f"{user.name}:{user.password}".encode()).decode()

    def open(self, method, path, body=None, headers=None):
        """Returns the response with its body unread, as a stream needs it."""
        host = urlsplit(self.node.url).netloc
        if self.tls:
            connection = http.client.HTTPSConnection(host, timeout=PATIENCE_S, context=self.tls)
        else:
            connection = http.client.HTTPConnection(host, timeout=PATIENCE_S)
        sent = {"Connection": "close", **self.headers}
        if self.cookies:
            sent["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        if body is not None:
            sent["Content-Type"] = "application/x-www-form-urlencoded"
        connection.request(method, self.absolute(path), body, sent | (headers or {}))
        response = connection.getresponse()
        for cookie in response.headers.get_all("Set-Cookie", []):
            name, _, value = cookie.split(";")[0].partition("=")
            self.cookies[name] = value
            if not value or "Max-Age=0" in cookie:
                del self.cookies[name]
        return response

    @staticmethod
    def absolute(path):
        if path.startswith("/"):
            return path
        return f"/console{path}" if path[:1] in ("", "?") else f"/console/{path}"

    def request(self, method, path, body=None, headers=None, follow=True):
        with self.open(method, path, body, headers) as response:
            page = Page(self.cluster, self.absolute(path), response)
        if follow and page.location and page.location.startswith("/"):
            return self.request("GET", page.location.partition("#")[0])
        return page

    def get(self, path="", fields=None, /, *, headers=None, follow=True, **more):
        if query := urlencode({**(fields or {}), **more}, doseq=True):
            path += ("&" if "?" in path else "?") + query
        return self.request("GET", path, None, headers, follow)

    def wait_for(self, path):
        """Returns the page as soon as it comes with status 200."""

        def attempt():
            page = self.get(path)
            assert page.status == 200, page
            return page

        return eventually(attempt)

    def post(self, path, fields=None, /, *, headers=None, follow=True, **more):
        return self.request("POST", path, urlencode({**(fields or {}), **more}, doseq=True), headers, follow)

    # A form that is sent without `do` shows its plan, and changes nothing.
    preview = post

    def act(self, path, fields=None, /, *, sure=False, **more):
        """Presses the button of a form; `sure` ticks the box that confirms a loss."""
        return self.post(path, {**(fields or {}), "do": "", **({"sure": "on"} if sure else {})}, **more)

    def sign_in(self, user, **options):
        return self.post("sign-in", user=user.name, password=user.password, **options)


class Page:
    """A response. `text` has the words of its main part, and `"word" in page` looks there."""

    def __init__(self, cluster, path, response):
        self.cluster = cluster
        self.path = path
        self.status = response.status
        self.headers = response.headers
        self.location = self.headers["Location"]
        self.body = response.read()
        self.html = self.body.decode(errors="replace")
        is_html = self.headers.get_content_type() == "text/html"
        self.soup = BeautifulSoup(self.html if is_html else "", "html.parser")
        self.text = words(self.soup.main or self.soup) if is_html else self.html

    def __contains__(self, text):
        return text in self.text

    def __repr__(self):
        return f"<{self.status} {self.path}: {self.text[:1500]}>"

    def select(self, selector):
        return self.soup.select(selector)

    def texts(self, selector):
        return [words(element) for element in self.select(selector)]

    def rows(self, listing):
        """Returns the rows of the table with this id, each as its texts by the titles of the columns."""
        assert self.select(f"#{listing}"), f"no #{listing} in {self}"
        titles = self.texts(f"#{listing} thead th")
        return [dict(zip(titles, map(words, row.find_all("td", recursive=False)))) for row in self.select(f"#{listing} tbody tr")]

    def link(self, label):
        """Returns the address of the first link with these words."""
        found = [link["href"] for link in self.select("main a[href]") if words(link) == label]
        assert found, f"no link {label!r} in {self}"
        return found[0]

    @property
    def facts(self):
        """The labelled values and the large figures, by their labels."""
        return {words(label): words(label.find_next_sibling("dd")) for label in self.select("dt")}

    @property
    def gaps(self):
        """The warnings about missing parts."""
        return self.texts("#gaps p")

    @property
    def commands(self):
        return [code.get_text() for code in self.select(".command code")]

    def run_command(self, index=-1, **options):
        """Runs a command that the page shows, as the administrator."""
        assert self.commands, f"no command in {self}"
        return self.cluster.shell(self.commands[index], **options)
