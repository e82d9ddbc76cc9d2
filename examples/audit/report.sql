-- The objects that changed since the last audit, for s3fence audit --from.
-- The table is an S3 Inventory report. It has no user metadata, so it saves the listing but not the HEADs.
SELECT key, size, last_modified_date, e_tag FROM inventory_report
WHERE is_latest AND NOT is_delete_marker
  AND (last_modified_date > TIMESTAMP '2026-12-01 00:00:00'
       -- The newest object is always included, because audit fails for a result without rows.
       -- If you audit a prefix, put it between the quotes.
       OR key = (SELECT max_by(key, last_modified_date) FROM inventory_report
                 WHERE is_latest AND NOT is_delete_marker AND starts_with(key, '')))
ORDER BY key
