"""Those who know fsspec use the cluster: pandas, dask.dataframe, zarr."""

import os
import sys

import dask.dataframe
import fsspec
import numpy
import pandas
import pytest
import zarr

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

from gfs.fsspec import GFSFileSystem  # noqa: E402

fsspec.register_implementation("gfs", GFSFileSystem, clobber=True)


@pytest.fixture
def url(cluster):
    return f"gfs://{cluster.master.addr}"


def numbers(count):
    return pandas.DataFrame({"n": range(count), "text": [f"number {i}" for i in range(count)]})


def test_pandas(url):
    table = numbers(5000)
    table.to_csv(f"{url}/table.csv.gz", index=False)
    table.to_json(f"{url}/table.json", orient="records", lines=True)
    assert pandas.read_csv(f"{url}/table.csv.gz").equals(table)
    assert pandas.read_json(f"{url}/table.json", lines=True).equals(table)
    with pytest.raises(FileNotFoundError):
        pandas.read_csv(f"{url}/none.csv")


def test_dask_dataframe(url):
    table = numbers(20_000)
    parts = dask.dataframe.from_pandas(table, npartitions=3)
    parts.to_csv(f"{url}/parts/*.csv", index=False, compute_kwargs={"scheduler": "threads"})
    again = dask.dataframe.read_csv(f"{url}/parts/*.csv", blocksize=50_000)
    assert again.npartitions > 3
    assert again.n.sum().compute(scheduler="threads") == table.n.sum()


def test_zarr(url):
    data = numpy.random.default_rng(1).random((300, 200))
    zarr.open_array(f"{url}/array.zarr", mode="w", shape=data.shape, dtype=data.dtype, chunks=(100, 100))[:] = data
    array = zarr.open_array(f"{url}/array.zarr", mode="r+")
    assert numpy.array_equal(array[50:250, 20], data[50:250, 20])
    array[0, :] = 7
    assert zarr.load(f"{url}/array.zarr")[0, 0] == 7


@pytest.mark.parametrize("name", ["table.csv", "table.csv.gz", "table.csv.zip"])
def test_a_failed_write_of_pandas_keeps_the_old_file(url, name):
    class Unprintable:
        def __str__(self):
            raise KeyError
    numbers(10).to_csv(f"{url}/{name}", index=False)
    with pytest.raises(KeyError):
        pandas.DataFrame({"n": [1, 2, Unprintable()]}).to_csv(f"{url}/{name}", chunksize=1)
    assert pandas.read_csv(f"{url}/{name}").equals(numbers(10))
