dbs:
  - path: app.db
    replica:
      url: ${OUT}/app
      endpoint: ${S3FENCE_ENDPOINT}
