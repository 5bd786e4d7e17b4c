# slow
# An object store with a bucket, and a node that has its credentials and a table.
export AWS_ACCESS_KEY_ID=testing AWS_SECRET_ACCESS_KEY=testing
export AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null
export NODEDB_URL=postgresql://nodedb@127.0.0.1:6432/nodedb

"$PYTHON" -m moto.server -H 127.0.0.1 -p 9000 >moto.log 2>&1 &
nodedb start --store store --insecure >node.log 2>&1 &
until grep -q '^ready ' node.log && grep -q 'Running on' moto.log; do sleep 0.1; done

"$PYTHON" -c "import boto3
boto3.client('s3', endpoint_url='http://127.0.0.1:9000').create_bucket(Bucket='backups')" || return
psql "$NODEDB_URL" -c 'CREATE TABLE orders (id serial PRIMARY KEY, item text)' \
    -c "INSERT INTO orders (item) VALUES ('tea'), ('milk')"
