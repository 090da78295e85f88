#!/usr/bin/env bash
# Runs one shard of a search in each task of a Slurm job array. docs/batches.md describes it.
#   sbatch --array=1-16 explore.sbatch SHARDS FOLDER OPTIONS...
#   sbatch --array=1-16 explore.sbatch 16 night -w lin-kv --bin ./my-node --for 8h
#   messenger merge night
# All machines need `messenger` on PATH, the node, and FOLDER. The time below has to cover the search and the reductions.
#SBATCH --job-name=messenger-explore
#SBATCH --cpus-per-task=4
#SBATCH --time=09:00:00
#SBATCH --output=explore-%A-%a.log
set -euo pipefail

# SHARDS is an argument, and not the size of the array, so that --array=3,7-9 repeats only these shards.
shards=${1:?expected the number of shards}
folder=${2:?expected the folder for the results}
shift 2
part=${SLURM_ARRAY_TASK_ID:?expected a job array: sbatch --array=1-$shards}

exec messenger explore --shard "$part/$shards" --keep-going --jobs "${SLURM_CPUS_PER_TASK:-1}" \
  --summary "$folder/$part.json" --store "$folder/store-$part" "$@"
