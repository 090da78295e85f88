#!/bin/sh
# Builds and runs the workload program. Messenger starts this script in its own folder.
exec go run workload/*.go
