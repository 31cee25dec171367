"""A shop, written with Django REST framework: shop.py ADDRESS PORT. It has the hosts of a new project."""

# ruff: noqa: E402  (Django must be configured before the other imports)

import sys

import django
from django.conf import settings

settings.configure(
    DEBUG=True,
    SECRET_KEY="only for tests",
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["django.middleware.common.CommonMiddleware"],
    INSTALLED_APPS=[__name__],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": "shop.db",
            "CONN_MAX_AGE": None,
            # Without these two settings, concurrent updates overwrite each other.
            "ATOMIC_REQUESTS": True,
            "OPTIONS": {"transaction_mode": "IMMEDIATE"},
        }
    },
    REST_FRAMEWORK={
        "DEFAULT_SCHEMA_CLASS": "drf_spectacular.openapi.AutoSchema",
        "DEFAULT_PAGINATION_CLASS": "rest_framework.pagination.PageNumberPagination",
        "PAGE_SIZE": 20,
        "DEFAULT_AUTHENTICATION_CLASSES": [],
        "UNAUTHENTICATED_USER": None,
    },
)
django.setup()

import waitress
from django.core.wsgi import get_wsgi_application
from django.db import connection, models
from django.urls import path
from drf_spectacular.views import SpectacularAPIView
from rest_framework import pagination, routers, serializers, viewsets


class Category(models.Model):
    name = models.CharField(max_length=50)
    slug = models.SlugField(unique=True)
    blurb = models.TextField(blank=True)


class Customer(models.Model):
    email = models.EmailField(unique=True)
    name = models.CharField(max_length=50)
    vip = models.BooleanField(default=False)


class Profile(models.Model):
    owner = models.OneToOneField(Customer, models.CASCADE)
    bio = models.TextField(blank=True)
    website = models.URLField(blank=True)


class Tag(models.Model):
    name = models.CharField(max_length=30, unique=True)


class Product(models.Model):
    name = models.CharField(max_length=80)
    category = models.ForeignKey(Category, models.CASCADE)
    price = models.DecimalField(max_digits=6, decimal_places=2)
    stock = models.PositiveIntegerField(default=0)


class Article(models.Model):
    title = models.CharField(max_length=80)
    body = models.TextField()
    tags = models.ManyToManyField(Tag)


class Ticket(models.Model):
    subject = models.CharField(max_length=80)
    reporter = models.ForeignKey(Customer, models.CASCADE)
    status = models.CharField(max_length=10, choices={"open": "Open", "closed": "Closed"}, default="open")
    due = models.DateField(null=True)


class Review(models.Model):
    author = models.ForeignKey(Customer, models.CASCADE)
    product = models.ForeignKey(Product, models.CASCADE)
    text = models.TextField()
    stars = models.IntegerField(choices=[(stars, stars) for stars in range(1, 6)])


class Delivery(models.Model):
    product = models.ForeignKey(Product, models.CASCADE)
    quantity = models.PositiveSmallIntegerField()
    arrives = models.DateTimeField()
    created = models.DateTimeField(auto_now_add=True)


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.CASCADE)
    note = models.TextField(blank=True)


class Line(models.Model):
    order = models.ForeignKey(Order, models.CASCADE, related_name="lines")
    product = models.ForeignKey(Product, models.CASCADE)
    quantity = models.PositiveSmallIntegerField()


class LineSerializer(serializers.ModelSerializer):
    class Meta:
        model = Line
        fields = ("product", "quantity")


class WithLines(serializers.ModelSerializer):
    lines = LineSerializer(many=True, allow_empty=False)

    def create(self, validated_data):
        lines = validated_data.pop("lines")
        order = super().create(validated_data)
        Line.objects.bulk_create(Line(order=order, **line) for line in lines)
        return order


router = routers.SimpleRouter()


def register(prefix, model, base=serializers.ModelSerializer, **view):
    meta = type("Meta", (), {"model": model, "fields": "__all__"})
    serializer = type(f"{model.__name__}Serializer", (base,), {"Meta": meta})
    view |= {"queryset": model.objects.order_by("id"), "serializer_class": serializer}
    router.register(prefix, type(f"{model.__name__}ViewSet", (viewsets.ModelViewSet,), view))


register("categories", Category, lookup_field="slug")
register("customers", Customer)
register("profiles", Profile)
register("tags", Tag, pagination_class=None)
register("products", Product, pagination_class=pagination.LimitOffsetPagination)
register("articles", Article)
register("tickets", Ticket)
register("reviews", Review, serializers.HyperlinkedModelSerializer)
register("deliveries", Delivery, pagination_class=pagination.CursorPagination)
register("orders", Order, WithLines, http_method_names=["get", "post", "delete"])
urlpatterns = [path("schema/", SpectacularAPIView.as_view()), *router.urls]

if not connection.introspection.table_names():
    with connection.schema_editor() as editor:
        for model in django.apps.apps.get_models():
            editor.create_model(model)
waitress.serve(get_wsgi_application(), host=sys.argv[1], port=sys.argv[2])
