# ruff: noqa: F821  (a fragment: the tests supply the other names)
errors = []
for key, data in outputs.items():
    try:
        job.put(key, data)
    except s3fence.Error as error:
        errors.append(f"{key}: {error}")  # the exception would keep your data in memory
if errors:
    raise s3fence.Error("\n".join(errors))
