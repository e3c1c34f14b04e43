"""Each run gets its own folders, and a price list that needs no network."""

import pytest

from sloth.runtime import fetch_cloud_prices


def server_type(name, price):
    prices = [{"location": "fsn1", "price_monthly": {"net": price}}]
    return {"name": name, "cores": 4, "memory": 8, "architecture": "x86", "prices": prices}


@pytest.fixture(autouse=True)
def isolated(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.delenv("SLOTH_STATE", raising=False)
    types = [server_type("cx23", "3.65"), server_type("cx33", "7.30"), server_type("cx43", "14.60")]
    answer = {"server_types": types, "pricing": {"currency": "EUR"}}
    monkeypatch.setattr(fetch_cloud_prices, "_fetch_price_page", lambda *_: answer)
