"""The names of the ceilings, which are stored among the settings of roles and databases."""

from typing import Final

STATEMENT_TIME: Final = "nodedb.max_statement_time"
QUERY_MEMORY: Final = "nodedb.max_query_memory"
TEMP_FILES: Final = "nodedb.max_temp_file_size"
SCHEDULES: Final = "nodedb.max_schedules"
SCHEDULE_RUNS: Final = "nodedb.max_schedule_runs"
DATABASE_SIZE: Final = "nodedb.max_database_size"
ROLE_CEILINGS: Final = (STATEMENT_TIME, QUERY_MEMORY, TEMP_FILES, SCHEDULES, SCHEDULE_RUNS)
CEILINGS: Final = (*ROLE_CEILINGS, DATABASE_SIZE)
