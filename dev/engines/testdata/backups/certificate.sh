openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=127.0.0.1 -addext subjectAltName=DNS:127.0.0.1,IP:127.0.0.1 \
  -keyout /var/lib/s3fence/tls.key -out /var/lib/s3fence/tls.crt
