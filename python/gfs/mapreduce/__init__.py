"""MapReduce over files of the cluster: computation goes to the servers that hold the chunks.

    from gfs.mapreduce import Job

    def words(path, line):
        for word in line.split():
            yield word, 1

    def total(word, counts):
        yield word, sum(counts)

    Job(words, total, combine=total, reducers=4).run("/texts", "/counts")

docs/reference/mapreduce.md tells the rest.
"""

from .driver import JobError, Report
from .inputs import Fixed, Format, InputError, Lines, Records, Text
from .job import Job, count
from .pools import PoolError
from .run import run

__all__ = ["Fixed", "Format", "InputError", "Job", "JobError", "Lines", "PoolError", "Records", "Report",
           "Text", "count", "run"]
