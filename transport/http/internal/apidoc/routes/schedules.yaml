title: Schedules
description: >-
  A schedule publishes a job at the times of a cron expression. See docs/jobs/cron.md, and
  docs/reference/schedules.md for the permissions.
parameters:
  "{schedule}": The name of the schedule.
operations:
  - summary: List schedules
    routes:
      - GET schedules listSchedules
      - GET schedules/{vhost} listSchedulesInVHost
    responses: {200: "[]Schedule"}
    description: Lists the schedules without their messages and recent runs.

  - summary: Get a schedule
    routes:
      - GET schedules/{vhost}/{schedule} getSchedule
    responses: {200: Schedule}
    parameters:
      jobs: Also searches for the jobs of the recent runs, and returns their states.
    description: Returns a schedule with its message and its recent runs.

  - summary: Save a schedule
    routes:
      - PUT schedules/{vhost}/{schedule} putSchedule
    body: ScheduleUpdate
    responses: {201: ScheduleWarnings, 204: "", 200: SchedulePreview}
    description: >-
      Creates or replaces a schedule. A dry run only validates the request and returns the next
      runs. If the cron expression has warnings, the response has one `Warning` header for each. A
      response with status 201 then also has them in its body, and otherwise has no body.

  - summary: Delete a schedule
    routes:
      - DELETE schedules/{vhost}/{schedule} deleteSchedule
    responses: {204: ""}
    description: Removes a schedule.

  - summary: Pause, resume or run a schedule
    routes:
      - POST schedules/{vhost}/{schedule}/actions actOnSchedule
    body: ScheduleAction
    responses: {204: "", 200: "*ScheduleRun"}
    description: The response to `run` is the schedule's last run.
