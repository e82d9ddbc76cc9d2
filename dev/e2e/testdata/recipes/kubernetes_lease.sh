# Runs a leader with the number of transitions of its Kubernetes Lease.
lease=$(kubectl get lease reports -o jsonpath='{.spec.holderIdentity} {.spec.leaseTransitions}')
[ "${lease% *}" = "$IDENTITY" ] || exit 1
exec s3fence run s3://bucket/reports/ --check-bypass --number $((${lease##* } + 1)) -- python leader.py
