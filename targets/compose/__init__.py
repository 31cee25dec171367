"""Targets that a Docker Compose file describes.

`description` turns a compose file into the `target` field of a plan, in these steps:

1. `settings` finds the compose files and the settings of the test.
2. `loading` reads each file into a `tree` (`syntax`), replaces its variables (`environment`), and gives it one form
   (`normalizing`). It then combines the files that override, include and extend each other (`merging`).
3. `project` selects the active services, validates them (`fields`), and reads their environment files. `references`
   and `networks` check how they refer to each other. `support` refuses or notes what a run cannot provide.
4. `service_images` fetches the images, and `planning` combines each service with its image's defaults.

The result is one `planned.PlannedService` for each node. `target` runs those, and never reads the compose files.
"""
