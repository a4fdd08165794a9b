/**
 * Calls back after some milliseconds in which the event loop was running, and returns a function
 * that cancels the call. An ordinary timer would fire as soon as a blocked event loop resumes,
 * before the process has had a chance to read the answer for which it is waiting.
 */
export function afterAwake(millis: number, callback: () => void): () => void {
  const slice = Math.min(1000, Math.ceil(millis / 4))
  let left = millis
  const timer = setInterval(() => {
    left -= slice
    if (left > 0) return
    clearInterval(timer)
    callback()
  }, slice)
  return () => clearInterval(timer)
}
