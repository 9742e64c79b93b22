// Posts to a URL ten times a second with Node's fetch, and prints the time and the answer of each call.
for (;;) {
  const began = Date.now();
  const answer = await fetch(process.argv[2], {method: 'POST', body: 'order', signal: AbortSignal.timeout(2000)}).then(r => r.text()).catch(() => 'failed');
  console.log(began, answer);
  await new Promise(resolve => setTimeout(resolve, 100));
}
