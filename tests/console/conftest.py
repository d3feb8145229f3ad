"""The settings of pytest."""

pytest_plugins = ["clusters"]


def pytest_configure(config):
    config.addinivalue_line("markers", "complaint(number): answers one of the complaints in test_complaints.py")
