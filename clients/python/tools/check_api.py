"""check_api.py RELEASED CURRENT: compare the public names of two copies of this package.

Each argument is a folder that holds the package. The program prints the changes that break a caller, and exits with 1
if there are any. Griffe compares members and parameters. This file adds `__all__`, TypedDict fields and protocols.
"""

import sys
from collections.abc import Iterator

import griffe

# A release may change a default or the expression that initializes an attribute.
ALLOWED = {griffe.BreakageKind.PARAMETER_CHANGED_DEFAULT, griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE}
# These break no caller: the first position is now `signal`, and each of the two names defaults to the other.
COMPATIBLE = {
    f"waggle.tasks.TaskJob.{name}(name): Parameter kind was changed" for name in ("wait_for", "wait_for_async")
}

Member = griffe.Object | griffe.Alias


def has_base(cls: Member, name: str) -> bool:
    """Report whether a class names a base such as Protocol itself."""
    assert isinstance(cls, griffe.Class | griffe.Alias)
    return any(str(base).partition("[")[0].endswith(name) for base in cls.bases)


def fields_of(cls: griffe.Class | griffe.Alias) -> dict[str, bool]:
    """Return whether each field of a TypedDict is required. Other classes have no fields."""
    lineage: list[griffe.Class | griffe.Alias] = [*reversed(cls.mro()), cls]
    if not any(has_base(ancestor, "TypedDict") for ancestor in lineage):
        return {}

    fields = {}
    for ancestor in lineage:
        total = str(ancestor.keywords.get("total")) != "False"
        for name, field in ancestor.members.items():
            marker = str(getattr(field, "annotation", "")).partition("[")[0]
            fields[name] = marker == "Required" or (total and marker != "NotRequired")
    return fields


class UnpackOptions(griffe.Extension):
    """Replaces `**options: Unpack[T]` with the fields of T. Griffe's own extension misses inherited fields."""

    def on_function(self, *, func: griffe.Function, **_: object) -> None:
        """Rewrite the parameters of one function."""
        for parameter in list(func.parameters):
            annotation = parameter.annotation
            if not isinstance(annotation, griffe.ExprSubscript) or annotation.canonical_name != "Unpack":
                continue

            assert isinstance(annotation.slice, griffe.Expr)
            options = func.modules_collection[annotation.slice.canonical_path]
            del func.parameters[parameter.name]
            for name, required in fields_of(options).items():
                default = None if required else "..."
                func.parameters.add(griffe.Parameter(name, kind=griffe.ParameterKind.keyword_only, default=default))


class ImplicitGeneric(griffe.Extension):
    """Gives `class C[T]` the base Generic, as Python does. Griffe would report it as removed from `C(Generic[T])`."""

    def on_class(self, *, cls: griffe.Class, **_: object) -> None:
        """Complete the bases of one class."""
        if cls.type_parameters:
            cls.bases.append("typing.Generic")


def exports_of(module: Member) -> Iterator[tuple[str, Member]]:
    """Yield the public members of a module and of its public submodules, with their paths."""
    for name, member in module.members.items():
        if member.is_public:
            yield f"{module.path}.{name}", member
            if not member.is_alias and member.is_module:
                yield from exports_of(member)


def required_of(cls: griffe.Class | griffe.Alias) -> set[str]:
    """Return the names that a caller's value needs to be of this TypedDict or protocol."""
    if has_base(cls, "Protocol"):
        return set(cls.all_members)
    return {name for name, required in fields_of(cls).items() if required}


def changes_within(path: str, released: Member, current: Member) -> Iterator[str]:
    """Yield what Griffe finds in the members of a class, or in those of a package that belong to no class."""
    for breakage in griffe.find_breaking_changes(released, current):
        changed = breakage.obj
        is_class_member = changed.parent is not None and changed.parent.is_class
        if breakage.kind in ALLOWED or is_class_member != released.is_class:
            continue

        name = f"{path}.{changed.name}" if is_class_member else changed.path
        values = (breakage.old_value, breakage.new_value)
        parameter = next((f"({value.name})" for value in values if isinstance(value, griffe.Parameter)), "")
        change = f"{name}{parameter}: {breakage.kind.value}"
        if change not in COMPATIBLE:
            yield change


def breaking_changes(released: Member, current: Member) -> Iterator[str]:
    """Yield the changes of a package. Some are yielded twice."""
    yield from changes_within(released.path, released, current)

    exports = dict(exports_of(current))
    for path, old in exports_of(released):
        new = exports.get(path)
        if new is None:
            yield f"{path}: {griffe.BreakageKind.OBJECT_REMOVED.value}"
        elif old.is_class and new.is_class:
            assert isinstance(old, griffe.Class | griffe.Alias)
            assert isinstance(new, griffe.Class | griffe.Alias)
            # In one call, Griffe compares a method of a shared base only once, and so misses an override.
            yield from changes_within(path, old, new)
            for name in required_of(new) - required_of(old):
                yield f"{path}.{name}: Member is now required"


def load(folder: str) -> Member:
    """Read the package without importing it."""
    extensions = griffe.load_extensions(UnpackOptions, ImplicitGeneric)
    return griffe.load("waggle", search_paths=[folder], extensions=extensions, try_relative_path=False)


if __name__ == "__main__":
    changes = sorted(set(breaking_changes(load(sys.argv[1]), load(sys.argv[2]))))
    for change in changes:
        print(change)
    sys.exit(1 if changes else 0)
