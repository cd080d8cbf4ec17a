package main

var startServing = start
