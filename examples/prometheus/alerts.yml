# Prometheus rules for the metrics of otels3fence.
groups:
  - name: s3fence
    rules:
      - alert: S3fenceLeaseLost
        annotations:
          description: The lease holder was paused for longer than its TTL, or could not reach its issuer. Nothing is damaged. If this happens often, use a longer TTL.
        # A new series starts at 1, which increase() misses. The part after "or" catches that case.
        expr: >
          increase(s3fence_operations_total{s3fence_operation="lease.lost"}[10m]) > 0
          or (s3fence_operations_total{s3fence_operation="lease.lost"}
          unless s3fence_operations_total{s3fence_operation="lease.lost"} offset 10m)
      - alert: S3fenceOutcomeUnknown
        annotations:
          description: A write may or may not have been applied. Repeat it with the same write id, or check the object.
        expr: >
          increase(s3fence_operations_total{s3fence_reason="outcome-unknown"}[10m]) > 0
          or (s3fence_operations_total{s3fence_reason="outcome-unknown"}
          unless s3fence_operations_total{s3fence_reason="outcome-unknown"} offset 10m)
      - alert: S3fenceTamperedWith
        annotations:
          description: Something bypassed s3fence or was restored. Run s3fence audit and s3fence doctor.
        expr: >
          increase(s3fence_operations_total{s3fence_reason=~"fence-lost|corrupt-record|issuer-refuses|issuer-mismatch|store-unsafe"}[10m]) > 0
          or (s3fence_operations_total{s3fence_reason=~"fence-lost|corrupt-record|issuer-refuses|issuer-mismatch|store-unsafe"}
          unless s3fence_operations_total{s3fence_reason=~"fence-lost|corrupt-record|issuer-refuses|issuer-mismatch|store-unsafe"} offset 10m)
      - alert: S3fenceWritesFail
        annotations:
          description: The store or the permissions have a problem. The reason says which.
        expr: >
          sum(rate(s3fence_operations_total{s3fence_operation="put",s3fence_outcome="failed"}[10m]))
          / sum(rate(s3fence_operations_total{s3fence_operation="put"}[10m])) > 0.05
