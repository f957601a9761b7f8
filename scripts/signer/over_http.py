"""A plugin of pytest that sends the requests of Mozilla's tests to another process: quinto, or with
SERVER=kinto the original. A test that the original fails in this way looks into the server's memory."""

import contextlib
import http.client
import os
from unittest import mock

import requests
import webob.dec
import webtest
from kinto.core import testing
from kinto_remote_settings.signer.backends import autograph as client
from kinto_remote_settings.testing.mock_listener import listener

import servers
from autograph import Autograph
from events import Events

ORIGINAL = os.environ.get("SERVER") == "kinto"
AS_KINTO = {"quinto.accounts_as_kinto": "true"}  # without it, four tests find "private" in Cache-Control
of_class, of_session, database, passed = contextlib.ExitStack(), contextlib.ExitStack(), {}, []


class Mocked(Autograph):
    """Answers what a test has told its mock to."""

    def sign(self, asked):
        told = client.requests.post(self.url, json=asked).json() if isinstance(client.requests, mock.Mock) else None
        return told if isinstance(told, list) else super().sign(asked)


autograph = Mocked("mocked-in-tests", "for-specific", "boom")  # the ids in the settings of the tests


def forward(url):
    @webob.dec.wsgify
    def application(request):
        with contextlib.closing(http.client.HTTPConnection(url.split("/")[2], timeout=60)) as connection:
            connection.request(request.method, request.path_qs, request.body, dict(request.headers))
            answer = connection.getresponse()
            return webob.Response(app_iter=[answer.read()], status=answer.status, headerlist=answer.getheaders())

    return application


def make_app(cls, settings=None, config=None):
    given = {name.removeprefix("kinto."): " ".join(value) if isinstance(value, tuple) else value
             for name, value in cls.get_app_settings(extras=settings).items()}
    given = {name: value for name, value in given.items() if not name.startswith(servers.BACKENDS)}
    given["includes"] += " kinto.plugins.flush"
    given |= {"signer.autograph.server_url": autograph.url, "signer.autograph.hawk_secret": autograph.secret}
    given = {name if name.startswith("multiauth.") else f"kinto.{name}": value for name, value in given.items() if name != "use"}
    if ORIGINAL:
        cls.url = of_class.enter_context(servers.kinto(given | database))
    elif cls.__module__.endswith("test_events"):
        cls.events = listener.received = Events(reviews=hasattr(cls, "events"))
        cls.url = cls.events.url = of_class.enter_context(servers.quinto(given | AS_KINTO | cls.events.settings))
    else:
        cls.url = of_class.enter_context(servers.quinto(given | AS_KINTO))
    app = webtest.TestApp(forward(cls.url), lint=False)
    app.RequestClass = testing.get_request_class(cls.api_prefix)
    return app


def tear_down(self):
    super(testing.BaseWebTest, self).tearDown()
    requests.post(f"{self.url}/__flush__", timeout=60).raise_for_status()


testing.BaseWebTest.make_app = classmethod(make_app)
testing.BaseWebTest.setUpClass = classmethod(lambda cls: setattr(cls, "app", cls.make_app()))
testing.BaseWebTest.tearDownClass = classmethod(lambda cls: of_class.close())
testing.BaseWebTest.tearDown = tear_down


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if item.cls and issubclass(item.cls, testing.BaseWebTest)]
    if ORIGINAL:
        database.update(of_session.enter_context(servers.postgres()))


def pytest_runtest_logreport(report):
    if report.when == "call" and report.passed:
        passed.append(report.nodeid + "\n")


def pytest_sessionfinish():
    of_class.close()
    of_session.close()
    with open(os.environ["PASSED"], "w", encoding="utf-8") as file:
        file.writelines(passed)
