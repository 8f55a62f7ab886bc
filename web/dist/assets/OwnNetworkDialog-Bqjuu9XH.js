import"./index-a9s4gFrz.js";import{N as t}from"./NetworkDialog-D7Kx74CA.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
