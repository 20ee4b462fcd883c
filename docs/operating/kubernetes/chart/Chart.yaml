apiVersion: v2
name: coppice
description: Runs a Coppice service as a StatefulSet, with mutual TLS between its nodes.
type: application
version: 0.9.0
