# SPDX-License-Identifier: BSD-3-Clause
"""Uses the dashboard of a three-node cluster in Chromium.

Usage: dashboard_test.py COPPICE_COMMAND BROWSER_SERVICE
"""
import contextlib
import signal
import sys
import time
from pathlib import Path

from cluster import Failure, eventually, load, require, run_scenarios
from shop import Shop, call, call_in_trace, dashboard_of
from webdriver import DOWN, END, ENTER, ESCAPE, HOME, LEFT, RIGHT, TAB, Browser, is_installed


def markup(place: str) -> str:
    """Text that would create an element if the page parsed it as HTML."""
    return f"<img class=planted src={place}>"


WORKER = markup("name")


def show(page: Browser, view: str) -> None:
    page.click("nav a", view)


def confirm(page: Browser, question: str, outcome: str) -> None:
    page.see("dialog[open]", question)
    page.click("dialog .primary")
    page.see(".outcome", outcome)
    page.click(".outcome button")


def count_requests(page: Browser, part: str) -> int:
    return int(page.run("""return performance.getEntriesByType('resource')
                             .filter(entry => entry.name.includes(arguments[0])).length""", part))


def sign_in(page: Browser, shop: Shop, node: int) -> None:
    page.open(dashboard_of(shop.nodes[node]))
    page.see("input[type=password]:focus")
    page.press(shop.token + ENTER)
    page.see("[aria-label=Nodes]")


def open_supervisors(page: Browser) -> list[str]:
    """Waits until the tree has finished opening."""
    page.see(".tree:not([aria-busy=true])")
    return page.texts("tr[aria-expanded=true] .name")


def signing_in_needs_the_token_and_stores_it_nowhere(page: Browser, shop: Shop) -> None:
    page.open(dashboard_of(shop.nodes[0]))
    page.see("input[type=password]:focus")
    page.press("wrong" + ENTER)
    page.see("[role=alert]", "did not accept")
    page.run("document.activeElement.select()")
    page.press(shop.token + ENTER)
    page.see(".notice", "3 of 3 nodes ready")
    stored = page.run("""return JSON.stringify([localStorage, sessionStorage, document.cookie,
                                                location.href, document.body.outerHTML])""")
    require(shop.token not in stored, "the token is stored outside the page's memory")


def the_tree_opens_breadth_first_within_its_limits(page: Browser, shop: Shop) -> None:
    def ids(prefix: str, count: int) -> list[str]:
        return [f"{prefix}{i}" for i in range(count)]

    # For each node, the children of each supervisor, and the supervisors that must open.
    trees = {
        "alpha": ({"top": ["a", "large", "b"], "a": ["deep", "small"], "deep": ids("d", 30),
                   "small": ["s"], "large": ids("l", 200), "b": ids("b", 30)},
                  ["a", "small", "b"]),
        "beta": ({"top": ids("s", 20), **{name: ["x"] for name in ids("s", 20)}}, ids("s", 16))}
    page.run("""const [trees] = arguments, fetchFromNode = fetch;
      window.fetch = async (url, options) => {
        const supervisors = trees[url.match(/nodes\\/(.*)\\/children/)?.[1]]?.[0];
        if (!supervisors) return fetchFromNode(url, options);
        const path = new URL(url, location).searchParams.get('path') ?? `/${url.split('/')[3]}/top`;
        const all = supervisors[path.split('/').at(-1)];
        const children = all.slice(0, 50).map(id => ({
          id, path: `${path}/${id}`, supervisor: id in supervisors, kind: '', state: 'running',
          incarnation: 1, restarts: 0, waiting: 0, handled: 0, up_ms: 0}));
        return Response.json({path, strategy: 'one_for_one', offset: 0, total: all.length, children});
      }""", trees)
    for node, (_, expected) in trees.items():
        show(page, "Overview")
        page.click("[aria-label=Nodes] a.name", node)
        page.see(f"[aria-label='/{node}/top']")
        opened = open_supervisors(page)
        require(opened == expected, f"{node} has opened {opened}")
    page.click("tr[aria-expanded=true]", "s0")
    show(page, "Overview")
    page.click("[aria-label=Nodes] a.name", "beta")
    require(open_supervisors(page) == ids("s", 16)[1:], "a closed supervisor has opened again")
    sign_in(page, shop, 0)  # restores `fetch`


def the_charts_show_traffic(page: Browser, shop: Shop) -> None:
    with load([lambda: call(shop.nodes[0], "/price")], 0.05):
        def shows_responses() -> None:
            label, rate = page.texts("[aria-label=Throughput] .legend div")[0].split("\n")
            require(label == "HTTP responses" and rate not in ("–", "0"), f"{label}: {rate}")
        eventually(shows_responses)
        page.see("[aria-label=Latency] dd", "s")
        eventually(lambda: require(page.texts("[aria-label=Messages] dd")[0] not in ("–", "0"),
                                   "no messages are shown"))


def a_labelled_actor_is_counted_and_found(page: Browser, shop: Shop) -> None:
    def check_actors(fewest: int) -> None:
        shown = int(page.texts("[aria-label=Actors] dd")[0])
        require(fewest <= shown <= fewest + 12, f"{shown} actors")  # two pools may grow by 6
    eventually(lambda: check_actors(13))
    call(shop.nodes[2], "/sessions", count="40", label=markup("label") + "\u202e")
    eventually(lambda: check_actors(53))
    page.click("[aria-label=Nodes] a.name", "gamma")
    page.click("input[name=q]")
    page.press("src=label" + ENTER)
    page.see("[aria-label='Search results']", "40 actors")
    page.click("tr.actor", "/shop/sessions/17")
    page.see("tr.actor", "/shop/sessions/17", markup("label") + "\ufffd")
    page.see("aside", "Label", markup("label"))


def restarted_nodes_distort_no_count(page: Browser, shop: Shop) -> None:
    actors, messages, text = page.run("""return (async () => {
      const load = name => import(new URL(name, document.querySelector('script[type=module]').src));
      const [{History}, {overview}] = await Promise.all(['history.js', 'overview.js'].map(load));
      const headers = {Authorization: `Bearer ${arguments[0]}`};
      const real = await (await fetch('/api/dashboard/cluster', {headers})).json();
      const history = new History();
      let cluster;
      for (const step of [1, 2]) {
        cluster = structuredClone(real);
        for (const node of cluster.nodes) {
          node.status = 'ok';
          node.summary = {...structuredClone(real.nodes[0].summary), up_ms: 2000 * step};
          node.summary.counters.messages = 100 * step;
          node.summary.gauges.actors = 7;
        }
        cluster.nodes[2].summary.incarnation = String(step);
        history.record(cluster, step);
      }
      const {actors, messages} = history.samples.at(-1);
      return [actors, messages, JSON.stringify(overview({cluster, history, params: {}}))];
    })()""", shop.token)
    require((actors, messages) == (21, 100), f"{actors} actors, {messages} messages per second")
    require("NaN" not in text, "a count is not a number")


def short_node_names_stay_whole_at_each_width(page: Browser, shop: Shop) -> None:
    names = ["node-0", "a-name-of-20-letters", "x" * 200]
    show(page, "Overview")
    for width in [*range(900, 1440, 40), 1240, 1280, 1440]:
        page.command("POST", "/window/rect", width=width, height=1000)
        broken = page.run("""return (async () => {
          const [token, names] = arguments;
          const load = name => import(new URL(name, document.querySelector('script[type=module]').src));
          const [{render}, {History}, {overview}, {groups}] =
            await Promise.all(['dom.js', 'history.js', 'overview.js', 'groups.js'].map(load));
          const headers = {Authorization: `Bearer ${token}`};
          let text = await (await fetch('/api/dashboard/cluster', {headers})).text();
          ['alpha', 'beta', 'gamma'].forEach((old, i) => (text = text.replaceAll(old, names[i])));
          const cluster = JSON.parse(text), history = new History();
          history.record(cluster, 1);
          const view = document.querySelector('.view').cloneNode();
          document.querySelector('main').append(view);
          render(view, [overview, groups].map(draw => draw({cluster, history, params: {}})));
          const broken = [...view.querySelectorAll('td > a.name')].filter(link =>
            link.getClientRects().length > 1 || link.offsetWidth > link.parentNode.offsetWidth);
          view.remove();
          return broken.map(link => link.textContent);
        })()""", shop.token, names)
        require(set(broken) == {names[-1]}, f"at {width} px, these names break: {set(broken)}")
    page.command("POST", "/window/rect", width=1400, height=1000)


def a_crash_appears_with_its_cause(page: Browser, shop: Shop) -> None:
    call(shop.nodes[1], "/crash", cause=markup("cause"))
    show(page, "Timeline")
    page.see("tr", "crash", "beta", WORKER, markup("cause"))
    page.click("tr a", WORKER)
    page.see("[aria-label='Search results']")
    page.click("tr.actor", WORKER)
    page.see("aside", markup("cause"))


def the_tree_works_by_keyboard_and_survives_a_refresh(page: Browser, shop: Shop) -> None:
    call(shop.nodes[0], "/sessions", count="120")
    page.tab_to("nav a", "Tree")
    page.press(ENTER)
    page.see("[aria-label='/shop']")
    opened = open_supervisors(page)
    require("carts" in opened and "sessions" not in opened, f"the tree has opened {opened}")
    for _ in opened:
        page.click("tr[aria-level='1'][aria-expanded=true]")
    page.run("document.querySelector('main').focus()")
    page.tab_to("tr.actor")
    page.press(END)
    page.see("tr.actor:focus", "http")
    page.press(HOME + DOWN * page.texts("tr.actor .name").index("sessions") + RIGHT)
    page.tab_to(".pager button", "Last")
    page.press(ENTER)
    page.see(".pager", "101–120 of 120")

    page.run("getSelection().selectAllChildren(document.querySelector('[aria-level=\"2\"] .name'));"
             "scrollTo(0, 100)")
    call(shop.nodes[0], "/sessions", count="1")
    page.see(".pager", "101–121 of 121")
    page.find("button:focus", "Last")
    kept = page.run("return [String(getSelection()), scrollY]")
    require(kept == ["101", 100], f"the refresh changed the selection or scroll position to {kept}")

    page.click("tr[aria-level='2']", "101")
    page.tab_to("aside button", "Kill")
    page.press(ENTER)
    page.see("dialog[open]", "Kill /shop/sessions/101 on alpha?")
    page.press(ESCAPE)
    page.see("aside button:focus", "Kill")
    require(count_requests(page, "/kill") == 0, "a cancelled action was sent")
    page.press(ENTER)
    page.see("dialog button:focus", "Cancel")
    page.press(TAB + ENTER)
    page.see(".outcome", "Killed /shop/sessions/101")
    page.see("aside", "Last exit", "killed")
    page.click("tr[aria-level='2'][aria-expanded=false]", "102")
    page.see("tr[aria-level='3']", "owned")
    page.click("tr[aria-level='2']", "101")
    page.press(LEFT + LEFT)
    page.see("tr[aria-expanded=false]:focus", "sessions")


def a_retried_dead_letter_arrives(page: Browser, shop: Shop) -> None:
    cart, item = markup("key"), markup("payload")
    call(shop.nodes[0], "/lock", cart=cart)
    call(shop.nodes[0], "/order", cart=cart, item=item)
    show(page, "Queues")
    page.see("[aria-label=Topics] tr", "sales", "reports")
    page.click("[aria-label=Queues] a", "orders")
    page.click("[aria-label='Dead letters'] .disclosure")
    page.see("pre", cart, item)
    page.see(".attempt", f"the cart is locked and cannot take {item}")
    call(shop.nodes[0], "/unlock", cart=cart)
    page.click("td button", "Retry")
    confirm(page, "Retry dead letter", "Retried 1 dead letter of orders")
    page.see(".empty", "No dead letters")

    show(page, "State")
    page.click(".keys button", cart)

    def has_arrived() -> None:
        page.click("button", "Read")
        page.find("pre", f'"last_item": "{item}"', '"items": 1,', '"id": 9007199254740993')
    eventually(has_arrived)


def a_failing_message_is_found_and_retried(page: Browser, shop: Shop) -> None:
    sender, cart, item = markup("sender"), markup("receiver"), markup("gift")
    call(shop.nodes[0], "/lock", cart=cart)
    for _ in range(26):  # one more than a page
        call(shop.nodes[0], "/gift", cart=cart, item=item, **{"from": sender})
    show(page, "Overview")
    page.see(".problems", "carts.inbox", cart, "has been failing", f"cannot take {item}")

    show(page, "State")
    page.click(".keys button", sender)
    page.see("[aria-label=Reminders] tr", item, "shop.set_lock", "in 2 h 59 min")
    page.see("[aria-label='Outgoing messages'] tr", "carts.inbox", cart, f"cannot take {item}")
    page.click(".keys button", cart)
    page.see("[aria-label='Incoming messages'] tr", "carts/", "shop.add_item", "the cart is locked")

    page.click("[aria-label='Incoming messages'] a", "carts.inbox")
    waiting = "[aria-label='Waiting messages']"
    page.see(f"{waiting} tr", cart, "shop.add_item", " min", f"cannot take {item}")
    page.see(".badge", "messages fail")
    page.click(f"{waiting} button", "Next")
    eventually(lambda: require(len(page.texts(f"{waiting} tbody")) == 1, "no second page"))
    page.see(f"{waiting} tr", cart, "queued")
    page.click(f"{waiting} button", "First")
    page.see(f"{waiting} tr", "Retry now")
    page.click(f"{waiting} .disclosure")
    page.see("pre", cart, item)
    page.see(".attempt", "the cart is locked", "1 attempt")

    call(shop.nodes[0], "/unlock", cart=cart)
    page.click("td button", "Retry now")
    confirm(page, "Retry message", "Retrying 1 waiting message of carts.inbox")
    page.see(".empty", "No waiting messages")


def a_mode_is_set_and_a_queue_is_paused(page: Browser, _: Shop) -> None:
    show(page, "Overview")
    page.click("button", "Turn on")
    confirm(page, "Set the mode basic to on?", "is set to on")
    page.see(".problems", "Degraded mode basic is on")
    show(page, "Queues")
    page.click("[aria-label=Queues] button", "Pause")
    confirm(page, "Pause the queue orders?", "is paused")
    page.see("[aria-label=Queues] tr", "orders", "paused", "Resume")


def the_lag_is_the_largest_that_a_node_reports(page: Browser, shop: Shop) -> None:
    require("Kafka lag" not in " ".join(page.texts("th")), "a lag is shown without Kafka")
    call(shop.nodes[1], "/lag", records="417")
    call(shop.nodes[2], "/lag", records="409")
    page.see("[aria-label=Queues] tr", "orders", "417")
    show(page, "Overview")
    page.see("[aria-label=Backlog]", "Kafka lag", "417")


def a_waterfall_spans_two_nodes(page: Browser, shop: Shop) -> None:
    trace, path = "4bf92f3577b34da6a3ce929d0e0e4736", "/" + markup("path")
    call_in_trace(shop.nodes[0], path, trace)
    show(page, "Traces")
    page.see("[aria-label='Slowest traces'] .meter", "s")
    page.click("input[name=id]")
    page.press(trace + ENTER)
    page.see(".waterfall li", path, "alpha")
    page.click(".waterfall button", "shop.get_price")
    page.see(".waterfall li", "Mailbox wait", "Handler", "Commit")
    nodes = set(page.texts(".span-node"))
    require("alpha" in nodes and len(nodes) == 2, f"the trace covers {nodes}")
    lines = page.run("""return [...document.querySelectorAll('td[data-label=Started], dd > .number')].map(time => {
                          const text = new Range();
                          text.selectNodeContents(time);
                          return text.getClientRects().length;
                        })""")
    require(set(lines) == {1}, f"the start times have {lines} lines")


def groups_are_filtered_and_those_with_problems_come_first(page: Browser, shop: Shop) -> None:
    paths = page.run("""return (async () => {
      const {groups} = await import(new URL('groups.js', document.querySelector('script[type=module]').src));
      const headers = {Authorization: `Bearer ${arguments[0]}`};
      const cluster = await (await fetch('/api/dashboard/cluster', {headers})).json();
      const [{summary}] = cluster.nodes = cluster.nodes.slice(0, 1);
      summary.groups = ['/a.inbox', '/b', '/c'].map(path => ({...summary.groups[0], path}));
      summary.overloaded = ['/c'];
      return [...new Set(JSON.stringify(groups({cluster, params: {}})).match(/(?<=")\\/[abc][.a-z]*/g))];
    })()""", shop.token)
    require(paths == ["/c", "/b", "/a.inbox"], f"the order is {paths}")
    show(page, "Groups")
    page.click("input[name=q]")
    page.press("prices" + ENTER)
    eventually(lambda: require(len(page.texts(".group")) == 1, "the groups are not filtered"))


def only_a_group_with_ranks_shows_them(page: Browser, _: Shop) -> None:
    show(page, "Groups")
    cells = "[aria-label='/shop/audit'] :is([data-label=Status], [data-label=Rank])"
    expected = ["running", "0", "no actors", "1", "no actors", "1"]
    eventually(lambda: require(page.texts(cells) == expected, f"it shows {page.texts(cells)}"))
    page.see_none("[aria-label='/shop/prices'] td[data-label=Rank]")


def only_a_group_whose_keys_stay_counts_them(page: Browser, shop: Shop) -> None:
    show(page, "Groups")
    cells = page.run("""return (async () => {
      const load = name => import(new URL(name, document.querySelector('script[type=module]').src));
      const [{render}, {groups}] = await Promise.all(['dom.js', 'groups.js'].map(load));
      const headers = {Authorization: `Bearer ${arguments[0]}`};
      const cluster = await (await fetch('/api/dashboard/cluster', {headers})).json();
      cluster.nodes[0].summary.groups.find(group => group.path === '/shop/prices').staying = 7;
      const view = document.createElement('div');
      render(view, [groups({cluster, params: {}})]);
      return [...view.querySelectorAll('td[data-label=Staying]')].map(cell => cell.textContent);
    })()""", shop.token)
    require(cells == ["7", "0", "0"], f"the page counts {cells}")


def a_registry_shows_its_size_on_each_node(page: Browser, _: Shop) -> None:
    show(page, "Groups")
    cells = "[aria-label='/shop/tills'] :is([data-label=Entries], [data-label='Registered here'])"
    expected = ["1", "1", "1", "0", "1", "0"]
    eventually(lambda: require(page.texts(cells) == expected, f"it shows {page.texts(cells)}"))


def a_hidden_tab_requests_nothing(page: Browser, _: Shop) -> None:
    show(page, "Groups")
    page.see("[aria-label='/shop/prices'] tr", "beta", "running")
    page.command("POST", "/window/minimize")
    eventually(lambda: require(page.run("return document.hidden"), "the tab stays visible"))
    since = page.run("return performance.now()")
    time.sleep(2.5)  # longer than the interval of polling
    late = page.run("""return performance.getEntriesByType('resource')
                         .filter(entry => entry.startTime > arguments[0]).length""", since)
    require(late == 0, f"the hidden tab made {late} requests")
    page.command("POST", "/window/rect", width=1400, height=1000)


def a_killed_node_appears(page: Browser, shop: Shop) -> None:
    shop.nodes[2].process.stop(signal.SIGKILL)
    show(page, "Overview")
    page.see("[aria-label=Nodes] tr", "gamma", "unreachable")
    page.see(".topology .link.bad")
    show(page, "Timeline")
    page.see("tr", "node unreachable", "gamma")


def the_page_reconnects_to_its_lost_node(page: Browser, shop: Shop) -> None:
    show(page, "Overview")
    shop.nodes[0].process.stop(signal.SIGKILL)
    page.see(".banner", "Lost the connection to alpha")
    page.see(".stale button[aria-disabled=true]", "Restart")
    shop.nodes[0].process.start()
    page.see(".title", "live from alpha")
    page.see_none(".stale, .banner .notice")


def a_node_without_the_admin_role_links_to_its_peers(page: Browser, shop: Shop) -> None:
    sign_in(page, shop, 1)
    page.see(f"a[href^='{dashboard_of(shop.nodes[0])}']", "Open on alpha")


def the_last_host_is_drained_only_after_a_second_confirmation(page: Browser, shop: Shop) -> None:
    """Gamma is down. The token comes from the link, and survives a reload."""
    page.open("about:blank")
    page.open(f"{dashboard_of(shop.nodes[1])}#token={shop.token}")
    page.see(".title", "live from beta")
    require(shop.token not in page.run("return location.href"), "the token stays in the address")
    page.open("about:blank")
    page.open(dashboard_of(shop.nodes[1]))
    page.click("[aria-label=Nodes] button", "Drain")
    page.click("dialog .primary")
    page.see("dialog[open]", "is the last node that serves", "Drain anyway")
    confirm(page, "Drain beta?", "beta is draining")
    page.see("[aria-label=Nodes] tr", "beta", "draining", "Undrain")


def a_fatal_signal_appears_with_its_label(page: Browser, shop: Shop) -> None:
    alpha = shop.nodes[0]
    with contextlib.suppress(OSError, Failure):  # the process may die before it responds
        call(alpha, "/crash", cause="SIGSEGV")
    page.see("[aria-label=Nodes] tr", "alpha", "unreachable")
    alpha.process.close()
    alpha.process.start()
    show(page, "Timeline")
    page.see("tr", "crashed with SIGSEGV", 'label="doomed"')


def check_page(page: Browser) -> None:
    """Chromium logs each failed request, and some steps cause these."""
    expected = ("status of 401", "status of 404", "status of 409", "net::ERR_CONNECTION_",
                "net::ERR_EMPTY_RESPONSE")
    for entry in page.console():
        text = entry["message"]
        is_expected = (entry["source"] == "network" and "/api/dashboard/" in text
                       and any(part in text for part in expected))
        require(is_expected or entry["level"] not in ("WARNING", "SEVERE"), f"console: {text}")
    require(not page.texts(".planted"), "text became an element")


STEPS = [
    signing_in_needs_the_token_and_stores_it_nowhere,
    the_tree_opens_breadth_first_within_its_limits,
    the_charts_show_traffic,
    a_labelled_actor_is_counted_and_found,
    restarted_nodes_distort_no_count,
    short_node_names_stay_whole_at_each_width,
    a_crash_appears_with_its_cause,
    the_tree_works_by_keyboard_and_survives_a_refresh,
    a_retried_dead_letter_arrives,
    a_mode_is_set_and_a_queue_is_paused,
    the_lag_is_the_largest_that_a_node_reports,
    a_failing_message_is_found_and_retried,
    a_waterfall_spans_two_nodes,
    only_a_group_with_ranks_shows_them,
    only_a_group_whose_keys_stay_counts_them,
    a_registry_shows_its_size_on_each_node,
    groups_are_filtered_and_those_with_problems_come_first,
    a_hidden_tab_requests_nothing,
    a_killed_node_appears,
    the_page_reconnects_to_its_lost_node,
    a_node_without_the_admin_role_links_to_its_peers,
    the_last_host_is_drained_only_after_a_second_confirmation,
    a_fatal_signal_appears_with_its_label,
]


def use_dashboard(coppice: Path, service: Path) -> None:
    shop = Shop()
    with shop, Browser(shop.folder) as page:
        shop.open(coppice, service, WORKER)
        for step in STEPS:
            begin = time.monotonic()
            print(step.__name__.replace("_", " "), end=": ")
            step(page, shop)
            check_page(page)
            print(f"{time.monotonic() - begin:.1f} s")


def main() -> int:
    if len(sys.argv) != 3:
        print(__doc__)
        return 2
    if not is_installed():
        print("skipped: chromium and chromedriver are not on the PATH; run ./dev check browser")
        return 77
    coppice, service = (Path(argument).resolve() for argument in sys.argv[1:])
    return run_scenarios({"dashboard": lambda: use_dashboard(coppice, service)}, None)


if __name__ == "__main__":
    sys.exit(main())
