# Runs one shard of a search in each pod of an indexed Job. docs/batches.md describes it.
# Set the image, the options in `args`, and the volume. Afterwards, run `messenger merge /results/night`.
apiVersion: batch/v1
kind: Job
metadata:
  name: messenger-explore
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  # A shard that fails does not end the others.
  backoffLimitPerIndex: 1
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: explore
          # An image with a shell, messenger and the node: see packaging/Dockerfile.
          image: registry.example.com/my-node:1
          env:
            # The same number as `completions`.
            - { name: SHARDS, value: "16" }
            - { name: FOLDER, value: /results/night }
            # The same number as the processors in `resources`.
            - { name: JOBS, value: "4" }
          command:
            - sh
            - -c
            - |
              part=$((JOB_COMPLETION_INDEX + 1))
              messenger explore --shard "$part/$SHARDS" --keep-going --jobs "$JOBS" \
                --summary "$FOLDER/$part.json" --store "$FOLDER/store-$part" "$@" &
              # The shell is process 1, so it has to pass the signal of an eviction on.
              trap 'kill $!; wait; exit 143' TERM
              wait $!
              # Statuses up to 2 are verdicts, which a second attempt would not change.
              [ $? -le 2 ]
            - sh
          args: [-w, lin-kv, --bin, /my-node, --sim, --for, 8h]
          resources:
            requests: { cpu: "4", memory: 2Gi }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        # All pods write to this volume, so it needs the access mode ReadWriteMany.
        - name: results
          persistentVolumeClaim: { claimName: messenger-results }
