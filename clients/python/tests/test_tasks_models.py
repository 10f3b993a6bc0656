"""The rules of test_tasks_values for Pydantic."""

import threading
import traceback
from datetime import datetime, timezone
from typing import Annotated, Any, Generic, Literal, TypeVar
from uuid import UUID

import pytest
from values_support import PRIVATE, echo, push

from waggle import InvalidRequestError
from waggle.tasks import JobFailedError

pydantic = pytest.importorskip("pydantic")

from pydantic import AfterValidator, AliasChoices, AliasPath, BaseModel, Field, PrivateAttr, RootModel  # noqa: E402
from typing_extensions import TypedDict  # noqa: E402

T = TypeVar("T")


class Login(BaseModel):
    password: pydantic.SecretStr


class RevealedLogin(Login):
    @pydantic.field_serializer("password", when_used="json")
    def reveal(self, password):
        return password.get_secret_value()


class Aliased(BaseModel, extra="forbid"):
    dry_run: bool = Field(False, serialization_alias="dryRun")
    limit: int = Field(0, validation_alias=AliasChoices("max", "most"))


class Nested(BaseModel):
    by_owner: dict[str, list[Aliased | None]] = Field(serialization_alias="byOwner")


class Pathed(BaseModel):
    first: int = Field(0, validation_alias=AliasPath("all", 0))


class Excluded(BaseModel):
    token: str = Field("", exclude=True)


class Rounded(BaseModel):
    price: Annotated[float, pydantic.PlainSerializer(round)]


class Doubled(BaseModel):
    counts: list[Annotated[int, AfterValidator(lambda count: count * 2)]]


class Item(BaseModel):
    count: int = 0


class Gift(Item):
    note: str = ""


class Loose(BaseModel, extra="allow"):
    item: Item = Item()
    anything: Any = None
    _seen: int = 0


class Locked(BaseModel):
    _lock = PrivateAttr(default_factory=threading.Lock)


class Box(BaseModel, Generic[T]):
    content: T


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"
    toys: dict[str, int] = {}


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Address(TypedDict):
    city: str


class Order(BaseModel):
    by_owner: dict[str, list[Item]] = {}
    by_number: dict[int, int] | list[int] = {}
    address: Address | None = None


class Migrated(BaseModel):
    simulate: bool

    @pydantic.model_validator(mode="before")
    @classmethod
    def rename(cls, fields):
        return {"simulate": fields["dry_run"]} if "dry_run" in fields else fields


@pydantic.dataclasses.dataclass
class Scores:
    by_name: dict[str, int] = Field(max_length=1)


def look_up(key):
    return {}[key]


def seen():
    value = Loose()
    value._seen = 1
    return value


Pet = Annotated[Cat | Dog, Field(discriminator="kind")]


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (RevealedLogin, RevealedLogin(password=PRIVATE)),
        (Aliased, Aliased(dry_run=True, max=3)),
        (Nested, Nested(by_owner={"a": [None, Aliased(dry_run=True)]})),
        (Item | Aliased, Aliased(dry_run=True)),
        (Annotated[list[Aliased], Field(min_length=1)], [Aliased(dry_run=True)]),
        (RootModel[list[Aliased]], RootModel[list[Aliased]]([Aliased(dry_run=True)])),
        (Gift | Item, Item()),
        (Excluded, Excluded()),
        (Loose, Loose(anything=[1], more={"a": 1})),
        (Box[datetime], Box(content=datetime(2030, 1, 2, tzinfo=timezone.utc))),
        (Box[pydantic.HttpUrl], Box[pydantic.HttpUrl](content="https://example.org")),
        (Pet, Dog()),
        (Order, Order(by_number={1: 2}, address={"city": "Bonn"})),
        (Scores, Scores({"a": 1})),
    ],
)
def test_models_arrive_equal(shop, hint, value, caplog):
    assert echo(shop, hint).submit(value).result() == value
    assert caplog.text == ""


def test_a_private_attribute_that_has_no_value_to_compare_is_created_again(shop):
    assert not echo(shop, Locked).submit(Locked()).result()._lock.locked()


def test_a_payload_has_the_serialization_aliases(shop, shop_harness):
    echo(shop, Aliased).submit(Aliased(dry_run=True))
    assert shop_harness.sent()[0].data == {"value": {"dryRun": True, "limit": 0}}


def test_validators_may_convert_what_is_not_validated_yet(shop):
    lowered = Annotated[str, pydantic.StringConstraints(to_lower=True)]
    assert echo(shop, list[lowered]).submit(["A"]).result() == ["a"]
    assert echo(shop, Migrated).submit({"dry_run": True}).result().simulate
    assert echo(shop, Item).submit({"count": "1"}).result() == Item(count=1)


@pytest.mark.parametrize(
    ("hint", "value", "field"),
    [
        (Login, Login(password=PRIVATE), r"value.password .* field_serializer"),
        (dict[str, Any], Login(password=PRIVATE), "value.password"),
        (Box[Login], {"content": Login(password=PRIVATE)}, "value.content.password"),
        (dict[str, Login], {PRIVATE: Login(password="x")}, r"value\[...\].password"),
        (Pathed, Pathed(all=[1]), "value.first"),
        (Excluded, Excluded(token=PRIVATE), "value.token"),
        (Rounded, Rounded(price=1.5), "value.price"),
        (Doubled, Doubled(counts=[1]), r"value.counts\[0\]"),
        (Item, Gift(), "value would arrive as Item"),
        (Item, {"cuont": 1}, "value would lose"),
        (Loose, Loose(item=Gift()), "value.item"),
        (Loose, Loose(anything=UUID(int=1)), "value.anything"),
        (Loose, Loose(**{PRIVATE: (1,)}), r"value\[...\]"),
        (Loose, seen(), "value._seen"),
    ],
)
def test_a_model_that_would_change_is_refused(shop, hint, value, field):
    with pytest.raises(InvalidRequestError, match=field) as caught:
        echo(shop, hint).submit(value)
    assert PRIVATE not in str(caught.value)


def test_a_result_with_a_masked_secret_is_not_stored(shop):
    @shop.task
    def log_in() -> Login:
        return Login(password=PRIVATE)

    with pytest.raises(JobFailedError, match=r"result\.password would"):
        log_in.submit().result()


@pytest.mark.parametrize(
    ("hint", "value", "field"),
    [
        (Order, {"by_owner": {PRIVATE: [{"count": PRIVATE}]}}, "value.by_owner[...][0].count fails"),
        (Order, {"by_number": {PRIVATE: 1}}, "value.by_number[...] fails"),
        (Order, {"address": {PRIVATE: 1}}, "value.address.city fails"),
        (Aliased, {PRIVATE: 1}, "value[...] fails Pydantic's check 'extra_forbidden'"),
        (RootModel[dict[str, int]], {PRIVATE: []}, "value[...] fails"),
        (Annotated[dict[str, int], Field(min_length=1)], {PRIVATE: []}, "value[...] fails"),
        (Pet, {"kind": PRIVATE}, "value fails"),
        (Pet, {"kind": "cat", "toys": {PRIVATE: []}}, "value.toys[...] fails"),
        (Scores, {"by_name": {PRIVATE: 0, "b": 0}}, "value is not a valid Scores"),
        (Annotated[str, AfterValidator(look_up)], PRIVATE, "KeyError"),
    ],
)
def test_no_error_quotes_a_value_or_key(shop, hint, value, field, caplog):
    task = echo(shop, hint)
    with pytest.raises(JobFailedError) as stored:
        push(task, {"value": value}).result()
    with pytest.raises(InvalidRequestError) as raised:
        task.submit(value)

    assert PRIVATE not in stored.value.error + "".join(traceback.format_exception(raised.value)) + caplog.text
    assert field in stored.value.error


def test_pydantic_does_not_warn_with_a_value(shop, recwarn):
    with pytest.raises(InvalidRequestError):
        echo(shop, Item).submit(Item.model_construct(count=PRIVATE))
    assert not recwarn


def test_a_dropped_field_of_a_model_is_named(shop, caplog):
    order = {"by_owner": {PRIVATE: [{"tax": 1}]}, "address": {"city": "Bonn", "zip": 1}, "dry_run": True}
    push(echo(shop, RootModel[list[Order]]), {"value": [order]}).result()

    names = [record.getMessage().split()[3].removeprefix("value[...].") for record in caplog.records]
    assert sorted(names) == ["address.zip", "by_owner[...][...].tax", "dry_run"]
