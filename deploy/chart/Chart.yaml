apiVersion: v2
name: nodedb
description: A distributed SQL database that speaks PostgreSQL's protocol
version: 0.6.0
appVersion: 0.6.0
