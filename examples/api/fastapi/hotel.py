"""A hotel, written with FastAPI and SQLModel."""

from contextlib import contextmanager
from datetime import date, datetime
from decimal import Decimal
from enum import StrEnum
from threading import Lock
from typing import Annotated
from uuid import UUID, uuid4

from fastapi import Depends, FastAPI, Header, HTTPException, Query
from pydantic import EmailStr, create_model
from sqlalchemy import JSON, event
from sqlalchemy.exc import IntegrityError
from sqlmodel import Field, Session, SQLModel, create_engine, select, update

app = FastAPI()
engine = create_engine("sqlite:///hotel.db")
event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA foreign_keys = ON"))
lock = Lock()


@contextmanager
def transaction():
    try:
        with lock, Session(engine, expire_on_commit=False) as session, session.begin():
            yield session
    except IntegrityError:
        raise HTTPException(409, "Conflict") from None


def find(session, table, key):
    if (row := session.get(table, key)) is None:
        raise HTTPException(404, f"{table.__name__} not found")
    return row


class Numbered(SQLModel):
    id: int | None = Field(default=None, primary_key=True)


class Random(SQLModel):
    id: UUID = Field(default_factory=uuid4, primary_key=True)


def resource(path, key=Numbered, check=lambda session, row: None, on_create=()):
    """Gives a model a table and the usual five routes. `check` runs before each create or update is committed."""

    def add_routes(model):
        table = type(model)(model.__name__.removesuffix("In"), (model, key), {"__module__": __name__}, table=True)
        optional = {name: (field.rebuild_annotation(), None) for name, field in model.model_fields.items()}
        patch = create_model(f"{table.__name__}Patch", **optional)
        identifier = int if key is Numbered else UUID

        def save(session, row):
            session.add(row)
            session.flush()
            check(session, row)
            return row

        @app.post(path, status_code=201, dependencies=on_create)
        def create(body: model) -> table:
            with transaction() as session:
                return save(session, table(**body.model_dump()))

        @app.get(path)
        def search(skip: int = 0, limit: Annotated[int, Query(le=50)] = 20) -> list[table]:
            with transaction() as session:
                return session.exec(select(table).order_by(table.id).offset(skip).limit(limit)).all()

        @app.get(path + "/{id}")
        def read(id: identifier) -> table:
            with transaction() as session:
                return find(session, table, id)

        @app.patch(path + "/{id}")
        def change(id: identifier, body: patch) -> table:
            with transaction() as session:
                return save(session, find(session, table, id).sqlmodel_update(body.model_dump(exclude_unset=True)))

        @app.delete(path + "/{id}", status_code=204)
        def delete(id: identifier) -> None:
            with transaction() as session:
                session.delete(find(session, table, id))

        return model

    return add_routes


@resource("/guests", Random)
class GuestIn(SQLModel):
    email: EmailStr = Field(unique=True)
    full_name: str | None = None
    is_active: bool = True


def keep_one_preferred(session, address):
    table = type(address)
    if address.preferred:
        others = update(table).where(table.guest_id == address.guest_id, table.id != address.id)
        session.exec(others.values(preferred=False))


@resource("/addresses", check=keep_one_preferred)
class AddressIn(SQLModel):
    guest_id: UUID = Field(foreign_key="guest.id")
    street: str
    country: str = Field(min_length=2, max_length=2)
    preferred: bool = False


@resource("/rooms")
class RoomIn(SQLModel):
    number: int = Field(unique=True)
    beds: int = Field(ge=1, le=6)
    price: Decimal = Field(gt=0, max_digits=6, decimal_places=2)


def refuse_overlaps(session, booking):
    table = type(booking)
    if booking.ends <= booking.starts:
        raise HTTPException(422, "A stay lasts at least one night")
    others = select(table).where(table.room_id == booking.room_id, table.id != booking.id)
    if session.exec(others.where(table.starts < booking.ends, table.ends > booking.starts)).first():
        raise HTTPException(409, "Not available")


@resource("/bookings", check=refuse_overlaps)
class BookingIn(SQLModel):
    room_id: int = Field(foreign_key="room.id")
    starts: date
    ends: date


class Line(SQLModel):
    dish: str
    quantity: int = Field(ge=1, le=99)


@resource("/orders")
class OrderIn(SQLModel):
    room_id: int = Field(foreign_key="room.id")
    lines: list[Line] = Field(min_length=1, sa_type=JSON)


def require_request_id(x_request_id: Annotated[UUID, Header()]):
    """Payments must be traceable."""


@resource("/payments", Random, on_create=[Depends(require_request_id)])
class PaymentIn(SQLModel):
    payer: UUID = Field(foreign_key="guest.id")
    amount: Decimal = Field(gt=0, max_digits=8, decimal_places=2)
    paid_at: datetime


@resource("/posts")
class PostIn(SQLModel):
    title: str = Field(max_length=80)
    body: str = ""
    tags: list[str] = Field(default=[], sa_type=JSON)


class Status(StrEnum):
    OPEN = "open"
    DONE = "done"


@resource("/repairs")
class RepairIn(SQLModel):
    summary: str
    location: int = Field(foreign_key="room.id")
    status: Status = Status.OPEN


@resource("/reviews")
class ReviewIn(SQLModel):
    booking_id: int = Field(foreign_key="booking.id", unique=True)
    stars: int = Field(ge=1, le=5)
    comment: str | None = None


@resource("/amenities")
class AmenityIn(SQLModel):
    name: str = Field(unique=True)


SQLModel.metadata.create_all(engine)
