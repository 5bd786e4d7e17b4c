"""Jobs wait at their blocking calls, and whoever cannot wait finishes them."""

import queue
import threading

import pytest

from nodedb.storage.files.disk_jobs import DiskJobs, DiskThread, blocking
from tests.lib.errands import HeldErrands


@pytest.fixture
def jobs():
    jobs = DiskJobs()
    jobs.errands, jobs.ends = HeldErrands(), []
    jobs.on_end = jobs.ends.append
    return jobs


def test_a_job_goes_on_after_each_call(jobs):
    steps = []
    jobs.begin(lambda: [steps.append(blocking(str, number)) for number in (1, 2)])
    for expected in ([], ["1"]):
        assert (steps, jobs.is_waiting, jobs.ends) == (expected, True, [])
        jobs.errands.answer()
    assert (steps, jobs.is_waiting, jobs.ends) == (["1", "2"], False, [None])


def test_the_next_job_finishes_it_and_its_end_is_told_once(jobs):
    steps = []
    jobs.begin(lambda: [blocking(steps.append, number) for number in (1, 2)])
    jobs.begin(lambda: blocking(steps.append, 3))
    assert (steps, jobs.ends) == ([1, 2], [])
    jobs.errands.answer()
    assert (steps, jobs.is_waiting, jobs.ends) == ([1, 2], True, [None])
    jobs.errands.answer()
    assert (steps, jobs.is_waiting, jobs.ends) == ([1, 2, 3], False, [None, None])


def test_an_error_reaches_who_began_the_job_or_who_hears_of_its_end(jobs):
    with pytest.raises(ValueError, match="early"):
        jobs.begin(lambda: int("early"))
    jobs.begin(lambda: blocking(int, "late"))
    jobs.errands.answer()
    assert [type(error) for error in jobs.ends] == [ValueError]


def test_only_the_blocking_call_is_made_by_the_thread(jobs):
    posted, threads = queue.SimpleQueue(), []
    jobs.errands = DiskThread("disk", posted.put)
    jobs.begin(lambda: threads.extend([blocking(threading.get_ident), threading.get_ident()]))
    posted.get(timeout=60)()
    jobs.errands.close()
    assert threads[0] != threads[1] == threading.get_ident()
    assert jobs.ends == [None]


def test_queued_work_follows_once_and_nobody_stands_still_for_it(jobs):
    steps = []

    def queued():
        blocking(steps.append, "queued")

    jobs.enqueue(lambda: blocking(steps.append, "first"))
    jobs.enqueue(queued)
    jobs.enqueue(queued)
    jobs.enqueue(lambda: int("early"))
    jobs.errands.answer()
    assert (steps, jobs.is_waiting, jobs.ends) == (["first"], True, [None])
    jobs.errands.answer()
    assert (steps, jobs.is_waiting, jobs.errands.wait_count) == (["first", "queued"], False, 0)
    assert isinstance(jobs.ends[1], ValueError)
