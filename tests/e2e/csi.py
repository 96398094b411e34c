"""A gRPC client for gfs-csi. Requests are keyword arguments, named as in client/csi/csi.proto."""

import functools
import pathlib
import re
import subprocess

import grpc
from google.protobuf import descriptor_pb2, message_factory

from waiting import SLOW

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "client/csi"
METHODS = {row[1]: row for row in re.findall(r'"(/\S+/(\w+))", (\w+), (\w+),',
                                             (SOURCE / "methods.tbl").read_text())}
READ_WRITE_ONCE, READ_ONLY_MANY, READ_WRITE_MANY = 1, 3, 5


@functools.cache
def messages():
    described = subprocess.check_output(["protoc", "-o/dev/stdout", "csi.proto"], cwd=SOURCE)
    return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(described).file)


def message(name):
    return messages()["csi." + name.title().replace("_", "")]


def capability(access=READ_WRITE_MANY, **mount):
    return {"mount": mount, "access": {"value": access}}


def pairs(values):
    return [{"key": key, "value": value} for key, value in values.items()]


class Client:
    def __init__(self, socket):
        self.socket = socket

    def send(self, path, data):
        with grpc.insecure_channel(f"unix:{self.socket}",
                                   [("grpc.enable_http_proxy", 0)]) as channel:
            return channel.unary_unary(path)(data, timeout=60 * SLOW, wait_for_ready=True)

    def __call__(self, method, **fields):
        path, _, request, reply = METHODS[method]
        return message(reply).FromString(
            self.send(path,
                      message(request)(**fields).SerializeToString()))

    def create(self, name, size=1 << 20, **fields):
        defaults = {"range": {"required_bytes": size}, "capabilities": [capability()]}
        return self("CreateVolume", name=name, **defaults | fields).volume


def status(function, *args, **fields):
    try:
        function(*args, **fields)
    except grpc.RpcError as error:
        print(error.details())
        return error.code().name
    return "OK"
