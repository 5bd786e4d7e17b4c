"""What a graph's libraries reserve leaves room for its vectors, however many cores there are."""

import subprocess
import sys

PROGRAM = """
import os, re, resource
resource.setrlimit(resource.RLIMIT_DATA, (1 << 30, 1 << 30))
os.sched_getaffinity = lambda _: range(16)
from nodedb.derived.vectors.worker import serving
serving.become_child = lambda: os.open(os.devnull, os.O_RDWR)
serving.yield_to_node = lambda: None
serving.main()

def print_megabytes():
    print(int(re.search(r"VmData:\\s*(\\d+)", open("/proc/self/status").read())[1]) >> 10)

print_megabytes()
import numpy, types
from nodedb.derived.vectors.worker.linked import InvertedLists
shape = types.SimpleNamespace(dimensions=64, distance="l2")
InvertedLists(shape, None)._train(numpy.random.default_rng(1).random((3000, 64), "f"), 40)
print_megabytes()
"""


def test_the_libraries_leave_room_beside_a_node_of_one_gibibyte():
    printed = subprocess.check_output([sys.executable, "-c", PROGRAM], timeout=60)
    loaded, trained = map(int, printed.split())
    assert loaded < 300
    assert trained < 650
