"""What only current releases of the data libraries can show. Run by make test-python-current."""

import os
import sys

import dask.dataframe
import fsspec
import numpy
import pandas
import pyarrow.parquet
import pytest
import xarray
import zarr

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

from gfs.fsspec import GFSFileSystem  # noqa: E402

fsspec.register_implementation("gfs", GFSFileSystem, clobber=True)


@pytest.fixture
def url(cluster):
    return f"gfs://{cluster.master.addr}"


def test_zarr_groups_and_xarray(url):
    data = numpy.arange(600.0).reshape(20, 30)
    group = zarr.open_group(f"{url}/new/group.zarr", mode="w")
    group.create_array("deep/array", data=data, chunks=(10, 10))
    assert numpy.array_equal(zarr.open_array(f"{url}/new/group.zarr/deep/array")[:], data)
    dataset = xarray.Dataset({"heat": (("x", "y"), data)}).chunk({"x": 5})
    for _ in range(2):
        dataset.to_zarr(f"{url}/new/dataset.zarr", mode="w")
    assert xarray.open_zarr(f"{url}/new/dataset.zarr").equals(dataset)


def test_parquet(url):
    table = pandas.DataFrame({"n": range(1000), "part": [0, 1] * 500})
    table.to_parquet(f"{url}/new/table.parquet")
    assert pandas.read_parquet(f"{url}/new/table.parquet").equals(table)
    fs, path = fsspec.core.url_to_fs(f"{url}/parts")
    table.to_parquet(f"{url}/parts", partition_cols=["part"])
    assert pyarrow.parquet.read_table(path, filesystem=fs).num_rows == 1000
    assert dask.dataframe.read_parquet(f"{url}/parts").n.sum().compute() == table.n.sum()


def test_dask_reads_from_two_clusters(url, make_cluster):
    urls = [f"{url}/t.csv", f"gfs://{make_cluster().master.addr}/t.csv"]
    for number, one in enumerate(urls):
        pandas.DataFrame({"n": [number]}).to_csv(one, index=False)
    assert list(dask.dataframe.read_csv(urls).n.compute()) == [0, 1]
