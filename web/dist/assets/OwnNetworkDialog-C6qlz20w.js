import"./index-BNWnQXGL.js";import{N as t}from"./NetworkDialog-DrZha4uf.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
