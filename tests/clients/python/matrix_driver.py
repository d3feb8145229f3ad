"""The matrix of API, operation and resource: each request of `matrix_requests.py`, sent by principals that hold different rights.

The APIs and their rights are read from the broker's two tables. The driver fails if a row has no request, or if a right of a row changes no answer. These principals send:

| principal | holds | asks at |
|---|---|---|
| `none`, `Read on Topic + Read on Group` | each subset of the row's rights: none, one, all but one, all | every version |
| `Alter on Topic` | exactly one right, of all that exist | the newest version |
| `all, denied Read on Topic` | All on everything, and a denial of one right of the row | the newest version |
| `literal`, `wildcard`, `other host` | every right, through that kind of pattern | the newest version |

A line is `API.case.field = value for principals; value for the rest`, where the rest get what the principal without rights gets.
"""

import itertools
import pathlib
import re
import sys

import matrix_requests
from answers import NOT_YET, OFFERED, REQUESTS, at, codes, leaves
from matrix_requests import CASES, FRESH, NAMES, OWNER, PREFIX
from outcome import line, until
from secured import keep_secret, secret
from secured_requests import ALLOW, DENY, LITERAL, PREFIXED, LoggedIn, acl, add_acls, add_users

TABLES = [pathlib.Path(__file__).parents[3] / crate / "src/api/table.rs" for crate in ("broker", "broker/node")]
# The operations of each type of resource, besides All.
OPERATIONS = {
    "Topic": "Read Write Create Delete Alter Describe DescribeConfigs AlterConfigs",
    "Group": "Read Delete Describe DescribeConfigs AlterConfigs",
    "Cluster": "Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite",
    "TransactionalId": "Write Describe",
    "DelegationToken": "Describe",
    "User": "CreateTokens DescribeTokens",
}
RIGHTS = [(operation, kind) for kind, operations in OPERATIONS.items() for operation in operations.split()]
EVERYTHING = [("All", kind) for kind in OPERATIONS]
# The error codes with which a broker refuses for want of a right.
REFUSALS = {29, 30, 31, 53, 65}
# Fields whose values differ from run to run.
VARYING = {"issueTimestampMs", "expiryTimestampMs", "maxTimestampMs", "issueTimestamp", "expiryTimestamp", "maxTimestamp", "tokenId", "hmac", "lastTimestamp"}
# Messages that say no more than their code. In some refusals Apache Kafka prints its request object.
SAYS_NOTHING = re.compile(r"None|''|'(Topic|Group|Cluster|Transactional Id) authorization failed\.'|'Request Request\(.* permission\.'")
# The fields that name the elements of lists in which other drivers' resources stand too.
LISTED = {"Metadata": ("topics", "name"), "DescribeTopicPartitions": ("topics", "name"), "ListGroups": ("groups", "groupId"),
          "ListTransactions": ("transactionStates", "transactionalId")}
# Rights that count only for a tagged field which Weir's brokers or commands send, and which Apache Kafka does not know.
FOR_OWN_TAGS = {
    api: {("ClusterAction", "Cluster")} for api in ("DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DescribeUserScramCredentials")
}


def rows():
    """The rights of each API in the broker's two tables."""
    table = "".join(path.read_text().split("static TABLE")[1].split("\n];")[0] for path in TABLES)
    found = {}
    for row in table.split("api_row!(")[1:]:
        rules = re.findall(r"(\w+) on ([\w |]+)", row[row.index("["):row.index("]")])
        found[row.split(",")[0].strip()] = [(operation, kind.strip()) for operation, kinds in rules for kind in kinds.split("|")]
    return dict(sorted(found.items(), key=lambda row: REQUESTS[row[0]]["apiKey"]))


def told(rights):
    return " + ".join(f"{operation} on {kind}" for operation, kind in sorted(rights)) or "none"


def subsets(rights):
    return [frozenset(some) for count in range(len(rights) + 1) for some in itertools.combinations(rights, count)]


def principals(table, token):
    """The ACLs of each principal, as arguments of `acl`; and the names of the principals that differ by their patterns."""
    names = {"Cluster": ["kafka-cluster"], "DelegationToken": [token["tokenId"]], "User": [f"User:{OWNER}", f"User:{FRESH}"]}
    literal = {kind: names.get(kind, NAMES) for kind in OPERATIONS}
    prefixes = {kind: [name[:-1] for name in names[kind]] if kind in names else [PREFIX] for kind in OPERATIONS}
    wildcard = {kind: ["*"] for kind in OPERATIONS}
    longer = {kind: [name + "x" for name in each] for kind, each in literal.items()}

    def grant(rights, resources=prefixes, pattern=PREFIXED, permission=ALLOW, host="*"):
        return [(operation, kind, name, pattern, permission, host) for operation, kind in rights for name in resources[kind]]

    def on_cluster(grants):
        """The cluster has one name, and brokers take no other, so its ACLs are literal."""
        return [(operation, kind, "kafka-cluster", LITERAL, *rest) if kind == "Cluster" else (operation, kind, name, pattern, *rest) for operation, kind, name, pattern, *rest in grants]

    held = {told(some): grant(some) for rights in table.values() for some in subsets(rights)}
    held |= {told([right]): grant([right]) for right in RIGHTS + EVERYTHING}
    held |= {f"all, denied {told([right])}": grant(EVERYTHING) + grant([right], permission=DENY) for right in RIGHTS}
    patterns = {
        "literal": grant(RIGHTS, literal, LITERAL),
        "wildcard": grant(RIGHTS, wildcard, LITERAL),
        "prefixed by the whole name": grant(EVERYTHING, literal, PREFIXED),
        "prefixed by a longer name": grant(EVERYTHING, longer, PREFIXED),
        "prefixed by a star": grant(EVERYTHING, wildcard, PREFIXED),
        "literal prefix": grant(EVERYTHING, prefixes, LITERAL),
        "this host": grant(EVERYTHING, host="127.0.0.1"),
        "other host": grant(EVERYTHING, host="127.0.0.2"),
        "literal, denied by wildcard": grant(EVERYTHING, literal, LITERAL) + grant(EVERYTHING, wildcard, LITERAL, DENY),
        "literal, denied by prefix": grant(EVERYTHING, literal, LITERAL) + grant(EVERYTHING, permission=DENY),
        "wildcard, denied literally": grant(EVERYTHING, wildcard, LITERAL) + grant(EVERYTHING, literal, LITERAL, DENY),
        "denied at other host": grant(EVERYTHING) + grant(EVERYTHING, permission=DENY, host="127.0.0.2"),
    }
    # A right on the cluster would hide that a pattern misses a topic or a group.
    for name in ("prefixed by a longer name", "prefixed by a star", "literal prefix"):
        patterns[name] = [each for each in patterns[name] if each[1] != "Cluster"]
    return {name: on_cluster(grants) for name, grants in (held | patterns).items()}, list(patterns)


def log_in(grants):
    """Makes a user for each principal, and returns its connection."""
    users = {name: f"{PREFIX}user-{number}" for number, name in enumerate(grants)}
    add_users(list(users.values()), secret("matrix"))
    add_acls([acl(users[name], *each) for name, held in grants.items() for each in held])
    return {name: LoggedIn(user, secret("matrix")) for name, user in users.items()}


def plain(field, value):
    if field in VARYING:
        return "unset" if value in ("0", "-1", "''", "b''") else "set"
    if field == "errorMessage" and SAYS_NOTHING.fullmatch(value):
        return "as the code"
    return re.sub(f"{PREFIX}user-[0-9]+", "USER", value)


def fields_of(api, case, answered):
    """The fields of an answer that are compared, by their paths."""
    if case.is_coarse and not codes(answered) & REFUSALS and "connection" not in answered:
        return {"allowed": "yes"}
    if api in LISTED and case.name.startswith("all"):
        field, label = LISTED[api]
        return {"codes": str(codes(answered)), "listed": str(sorted(each[label] for each in answered[field] if each[label].startswith(PREFIX)))}
    if answered.get("hmac"):
        keep_secret(f"matrix-token-{answered['hmac'][:4].hex()}", answered["hmac"])
    if api == "StreamsGroupHeartbeat":
        # The words of a status are each broker's own.
        statuses = [(each["statusCode"], "Unauthorized" in each["statusDetail"]) for each in answered["status"] or []]
        answered = {"errorCode": answered["errorCode"], "status": statuses}
    if api in ("ConsumerGroupDescribe", "ShareGroupDescribe", "StreamsGroupDescribe"):
        answered = {"groups": [{key: group[key] for key in ("groupId", "errorCode", "errorMessage", "authorizedOperations")} for group in answered["groups"]]}
    return {path: plain(path.rpartition(".")[2], value) for path, value in leaves(api, answered)}


def ask(connection, api, case, version):
    def step():
        answered = connection.ask(api, version, at(case.fields, version))
        return None if codes(answered) & NOT_YET else answered
    if case.first:
        case.first()
    answered = until(f"a coordinator for {api}", step)
    if case.undo:
        case.undo(answered)
    return fields_of(api, case, answered)


def report(name, answers):
    """Prints a line for each field of the answers, which are by principal."""
    for path in dict.fromkeys(path for fields in answers.values() for path in fields):
        usual, others = answers["none"].get(path, "absent"), {}
        for principal, fields in answers.items():
            if (value := fields.get(path, "absent")) != usual:
                others.setdefault(value, []).append(principal)
        line(f"{name}.{path}", "; ".join([*(f"{value} for {' / '.join(given)}" for value, given in others.items()), usual + " for the rest" * bool(others)]))


def run(api, rights, connections, patterns):
    """Sends the requests of one API. Returns the rights of its row that changed no answer."""
    by_row = [told(some) for some in subsets(rights)]
    denied = [f"all, denied {told([right])}" for right in rights]
    at_newest = list(dict.fromkeys(by_row + [told([right]) for right in RIGHTS + EVERYTHING] + denied + patterns))
    oldest = int(REQUESTS[api]["validVersions"].partition("-")[0])
    idle = set(rights) - FOR_OWN_TAGS.get(api, set())
    for case in CASES[api]:
        versions = [version for version in OFFERED[REQUESTS[api]["apiKey"]] if version in case.versions and version >= oldest]
        for version in versions:
            answers = {name: ask(connections[name], api, case, version) for name in (at_newest if version == versions[-1] else by_row)}
            report(f"{api}.{case.name}.v{version}", answers)
            idle -= {right for some in subsets(rights) for right in some if answers[told(some)] != answers[told(some - {right})]}
    return idle


def main():
    table = rows()
    offered = {api for api, request in REQUESTS.items() if request["apiKey"] in OFFERED}
    assert table and table.keys() <= offered, f"the table is misread: {table.keys() - offered}"
    token = matrix_requests.prepare()
    matrix_requests.define(token)
    assert table.keys() <= CASES.keys(), f"matrix_requests.py has no request for {table.keys() - CASES.keys()}"
    grants, patterns = principals(table, token)
    connections = log_in(grants)
    idle = {api: told(rights) for api in table if (rights := run(api, table[api], connections, patterns))}
    line("rights that change no answer", idle)
    sys.exit(bool(idle))


main()
