"""Prints the public names and signatures of the Python library, one fact on each line."""

import inspect
import re

import dlm

SPECIAL = {"__init__", "__enter__", "__exit__", "__aenter__", "__aexit__"}


def plain(annotation):
    """Leaves out the modules in which types are defined, because those are private."""
    return re.sub(r"\w+\.|['\"]", "", inspect.formatannotation(annotation))


def describe_function(name, function):
    kinds = {"coroutine": inspect.iscoroutinefunction, "async generator": inspect.isasyncgenfunction}
    print(name, "is a", next((kind for kind, test in kinds.items() if test(function)), "function"))
    signature = inspect.signature(function)
    print(name, "returns", plain(signature.return_annotation))
    for position, parameter in enumerate(signature.parameters.values()):
        if parameter.name != "self" and parameter.kind != parameter.VAR_POSITIONAL:
            where = "by keyword" if parameter.kind == parameter.KEYWORD_ONLY else f"at {position}"
            default = "" if parameter.default is parameter.empty else f" = {parameter.default!r}"
            print(f"{name} takes {parameter.name}: {plain(parameter.annotation)}{default} {where}")


def describe_class(name, kind):
    for base in kind.__mro__:
        if base.__module__ == "builtins" or base.__name__ in dlm.__all__:
            print(name, "is a", base.__name__)
    for member, value in inspect.getmembers(kind):
        if member.startswith("_") and member not in SPECIAL:
            continue
        if inspect.isfunction(value):
            describe_function(f"{name}.{member}", value)
        elif isinstance(value, property):
            print(f"{name}.{member} is a property")


for module in dlm, dlm.aio, dlm.testing:
    for name in module.__all__:
        if inspect.isclass(value := getattr(module, name)):
            describe_class(f"{module.__name__}.{name}", value)
