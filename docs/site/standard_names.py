# SPDX-License-Identifier: BSD-3-Clause
"""Presents the staged headers under the standard names, which docs/upgrading.md lists."""
import re

COMMENT = r"(?:^ *///.*\n)"

# The types of runtime/http/door.hpp that runtime/http/listener.hpp declares as aliases.
LISTENER_TYPES = {"door": "listener", "door_state": "listener_state",
                  "look_at_door": "get_listener_state"}
# The earlier types that keep their pages. Both names are in the same namespace.
EARLIER_TYPES = {
    **{f"{kind}_spec": f"{kind}_options"
       for kind in ("child", "dynamic", "group", "guard", "inbox", "queue")},
    "backoff": "retry_options", "door_options": "listener_options",
    "single_actor": "singleton_actor", "single_ref": "singleton_ref"}
# What the builder's signatures and examples name in an earlier way.
BUILDER_NAMES = {"single": "singleton", "single_ref": "singleton_ref", "copies": "replicas",
                 "in_hand": "max_in_flight", "each": "attempt_timeout"}


def renamed(code: str, names: dict[str, str]) -> str:
    return re.sub(r"\w+", lambda word: names.get(word[0], word[0]), code)


def move_listener_types(door: str, listener: str) -> tuple[str, str]:
    """Swaps each definition in door.hpp with its alias in listener.hpp, and returns both texts."""
    names = LISTENER_TYPES | {"door_options": "listener_options"}
    for earlier, standard in LISTENER_TYPES.items():
        definition = re.search(
            rf"{COMMENT}+^(?:struct|class) {earlier} (?s:.*?)^\}};\n", door, re.M)
        alias = re.search(rf"{COMMENT}+^using {standard} = {earlier};\n", listener, re.M)
        if not definition or not alias:
            raise SystemExit(f"runtime/http/listener.hpp has no alias {standard} for {earlier}")
        moved = re.sub(r" Its standard name is `.*`\.", "", definition[0])
        listener = listener.replace(alias[0], renamed(moved, names))
        door = door.replace(definition[0], f"/// The earlier name of @ref {standard}.\n"
                                           f"using {earlier} = {standard};\n")
    return door, listener


def link_earlier_types(text: str) -> str:
    """Begins the description of each earlier type with a link to the standard one."""
    def add_link(found: re.Match[str]) -> str:
        return f"/// New programs use @ref {EARLIER_TYPES[found[1]]}.\n///\n{found[0]}"

    names = "|".join(EARLIER_TYPES)
    return re.sub(rf"{COMMENT}*(?:^template <.*>\n)?^(?:struct|class|using) ({names}) [{{:=]",
                  add_link, text, flags=re.M)
