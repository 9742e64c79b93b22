// A gRPC client ("call TARGET") or server ("serve ADDRESS:PORT") for languages_test.go.
const readline = require('node:readline');
const grpc = require('@grpc/grpc-js');
const xds = require('@grpc/grpc-js-xds');

const bytes = value => value;

function call(target) {
  const client = new grpc.Client(target, new xds.XdsChannelCredentials(grpc.credentials.createInsecure()));
  readline.createInterface({input: process.stdin}).on('line', () => {
    let name;
    const metadata = new grpc.Metadata();
    metadata.set('x-user', 'ann');
    client.makeUnaryRequest('/grpc.health.v1.Health/Check', bytes, bytes, Buffer.alloc(0), metadata, {deadline: Date.now() + 30000}, error => {
      console.log(error ? `error ${JSON.stringify(error.message)}` : `ok ${name}`);
    }).on('metadata', headers => { name = headers.get('name')[0]; });
  });
}

function serve(address) {
  const server = new xds.XdsServer({drainGraceTimeMs: 1000});
  server.register('/test.Echo/Stream', stream => stream.on('data', message => stream.write(message)), bytes, bytes, 'bidi');
  server.bindAsync(address, new xds.XdsServerCredentials(grpc.ServerCredentials.createInsecure()), error => {
    if (error) throw error;
  });
}

xds.register();
process.stdin.on('end', () => process.exit()).resume();
({call, serve})[process.argv[2]](process.argv[3]);
